# `make` lists the targets. Each does its own set-up; Go, make and git are all
# it takes.

SHELL       := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS   += --no-print-directory

MODULE  := github.com/etcd-selfhost/etcd-selfhost
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
# Once: a commit made meanwhile changes nothing.
VERSION := $(VERSION)
ARGS    ?=
BENCH   ?=

# Where binaries built from other projects' sources are kept, and where
# bin/bootstrap and the tests look for them.
ETCD_SELFHOST_CACHE := $(abspath $(or $(ETCD_SELFHOST_CACHE),$(or $(XDG_CACHE_HOME),$(HOME)/.cache)/etcd-selfhost))
export ETCD_SELFHOST_CACHE

# One kind of build for everything here, binaries, tests, linters and generators, in any
# folder: what one of them compiled the others take from go's cache. No binary keeps
# debugging information, so the compiler makes none.
COMPILE_FLAGS := -trimpath -buildvcs=false -gcflags=all=-dwarf=false
export CGO_ENABLED := 0
export GOFLAGS := $(filter-out $(COMPILE_FLAGS),$(GOFLAGS)) $(COMPILE_FLAGS)

# The version is stamped below, so git is not asked a second time.
BUILD_FLAGS := -buildvcs=false -ldflags "-s -w -X $(MODULE)/pkg/selfhost/version.Version=$(VERSION)"

# The compiler is faster if it collects its garbage less often. What it makes stays the same.
ROOMY := GOGC=400 GOMEMLIMIT=2GiB

STATICCHECK := bin/tools/staticcheck
APIDIFF := bin/tools/apidiff
CONTROLLER_GEN := bin/tools/controller-gen
NFPM := bin/tools/nfpm

##@ Build

.PHONY: build bin/bootstrap bin/operator
build: bin/bootstrap bin/operator ## static bin/bootstrap and bin/operator

bin/bootstrap bin/operator:
	$(ROOMY) go build $(BUILD_FLAGS) -o $@ ./cmd/$(@F)

.PHONY: clean
clean: ## remove bin/ and raw benchmark output; the cache of built binaries stays
	rm -rf bin bench/raw

##@ Hand out

# What is made here depends on the commit, the tag and the release of Go alone:
# the same bytes each time. ARCHS=amd64 leaves the other out, which takes minutes
# to compile the first time.
ARCHS ?= amd64 arm64
# The name that static pods and the operator's Deployment ask for (staticpod.OwnImage).
IMAGE ?= docker.io/library/etcd-selfhost
DIST  := bin/dist
EPOCH  = $(or $(SOURCE_DATE_EPOCH),$(shell git log -1 --format=%ct 2>/dev/null || echo 0))
RELEASE = go run ./release
DIST_DIRS = $(foreach a,$(ARCHS),$(a)=$(DIST)/$(a))
DIST_FLAGS = --version $(VERSION) --epoch $(EPOCH)

# Binaries of every architecture, the licences that go with them, their SBOM.
.PHONY: dist
dist: build
	@for a in $(ARCHS); do \
		mkdir -p $(DIST)/$$a; \
		if [[ $$a == $$(go env GOARCH) ]]; then cp -p bin/bootstrap bin/operator $(DIST)/$$a/; continue; fi; \
		echo "go build for linux/$$a"; \
		GOOS=linux GOARCH=$$a go build $(BUILD_FLAGS) -o $(DIST)/$$a/ ./cmd/bootstrap ./cmd/operator; \
	done
	$(RELEASE) notices $(DIST_FLAGS) --out $(DIST) $(DIST_DIRS)

.PHONY: image
image: dist ## OCI archive bin/dist/…-image.tar for amd64 and arm64, without Docker (ARCHS=amd64, IMAGE=NAME)
	$(RELEASE) image $(DIST_FLAGS) --name $(IMAGE) --notices $(DIST)/notices --out $(DIST)/etcd-selfhost-$(VERSION)-image.tar $(DIST_DIRS)

.PHONY: package
package: dist $(NFPM) ## bin/dist/….deb for amd64 and arm64: binaries, units, completion, man pages (ARCHS=amd64)
	$(RELEASE) package $(DIST_FLAGS) --nfpm $(NFPM) --out $(DIST) $(DIST_DIRS)

# From a tag and a clean tree alone: what is handed out can be made again by
# anybody who has the commit and the same Go.
.PHONY: release
release: ## bin/release/TAG from the tag of this commit: binaries, .deb, image, SBOM, licences, SHA256SUMS
	@tag=$$(git describe --tags --exact-match --match 'v[0-9]*' 2>/dev/null) || { echo "make release: this commit has no tag v…; make image and make package need none" >&2; exit 1; }; \
	dirty=$$(git status --porcelain); if [[ -n $$dirty ]]; then printf 'make release: this tree is not what %s is:\n%s\n' "$$tag" "$$dirty" >&2; exit 1; fi; \
	out=bin/release/$$tag; rm -rf $(DIST) "$$out" "$$out.part"; mkdir -p "$$out.part"; \
	$(MAKE) VERSION="$$tag" image package; \
	for a in $(ARCHS); do for b in bootstrap operator; do cp $(DIST)/$$a/$$b "$$out.part/$$b-linux-$$a"; done; done; \
	cp $(DIST)/*.deb $(DIST)/*-image.tar $(DIST)/sbom.cdx.json $(DIST)/notices/* "$$out.part/"; \
	(cd "$$out.part" && sha256sum -- * >SHA256SUMS); \
	mv "$$out.part" "$$out"; ls -l "$$out"

##@ See it work

# The operator's chapter needs a kube-apiserver, so asking for it asks for the long story.
.PHONY: demo demo-quick demo-full
demo demo-quick: $(if $(findstring operator,$(ARGS)),demo-full,demo-etcd)
demo: ## see it in half a minute: seed, pivot under load, power cut, two of three disks lost (ARGS='--size-mb 100')

.PHONY: demo-etcd
demo-etcd:
	@$(MAKE) --silent bin/bootstrap
	@bin/bootstrap demo --no-apiserver $(if $(findstring --only,$(ARGS)),,--only recovery) $(ARGS)

demo-full: build binaries-kube binaries-etcd-older binaries-s3 ## the long story: with a real kube-apiserver, an operator's day and an archive (builds them first)
	bin/bootstrap demo $(ARGS)

##@ Test

# Packages whose tests start a process have a TestMain or import os/exec. The others run
# here, without their longest tests and one that starts a reader. Go runs again only what an edit touches.
.PHONY: quick
quick: ## seconds: the unit tests that start no process, for the minute between two edits
	@starts=$$(grep -rlE --include='*_test.go' '^func TestMain|"os/exec"|/test/lone"' $(wildcard docs internal pkg) | xargs dirname | sort -u); \
	dirs=$$(find $(wildcard docs internal pkg) -name '*_test.go' -exec dirname {} + | sort -u | comm -23 - <(echo "$$starts") | sed 's|^|./|'); \
	go test -vet=off -skip '^(TestWalk|TestMergeRandom|TestObjectLimits|TestLargeSegments|TestCheckS3|TestLateFailure)' $$dirs

# The operator, and what installs and packs it. Their Kubernetes libraries take minutes to compile.
OPERATOR := ./cmd/operator ./pkg/operator ./pkg/install ./release

# The planner's walks wait for nothing, so they take what the rest leaves of the processors. Vetting is
# lint's: with cold caches it costs a minute more here.
.PHONY: test
test: ## all but the operator: units, stories, walks, and one real run on the embedded etcd
	@nice -n 19 go test -vet=off -timeout 30m ./pkg/pivot & walks=$$!; rc=0; \
	$(MAKE) test-node || rc=$$?; \
	wait $$walks && exit $$rc

# The packages that take longest go first, and one more runs than there are processors, since many wait
# for an etcd. What goes through other binaries is never taken from go's cache of results, which knows
# nothing of them.
.PHONY: test-node
test-node: bin/bootstrap
	@dirs=$$(find cmd docs internal pkg test/capped test/walfile -name '*_test.go' -printf './%h\n' | \
		sort -u | grep -vxF $(addprefix -e ,./pkg/pivot $(OPERATOR))); \
	$(ROOMY) go test -vet=off -p $$(($$(nproc) + 1)) ./pkg/selfhost/agent ./pkg/selfhost/restore $$dirs
	go test -vet=off -count=1 ./test/integration

# Tests behind the build tag "kube" need a kube-apiserver, an etcd or a packager that is built from
# another project's source. One package of them at a time has the machine.
.PHONY: test-kube
test-kube: build $(NFPM) binaries-etcd-all binaries-kube ## the operator, and each flow on real etcds of several versions and a real kube-apiserver (builds them first)
	go test -vet=off $(OPERATOR)
	@files=$$(grep -rl --include='*_test.go' '^//go:build kube$$' pkg cmd release test); \
	names=$$(sed -nE 's/^func (Test\w+)\(.*/\1/p' $$files | paste -sd'|'); \
	dirs=$$(dirname $$files | sort -u | sed 's|^|./|'); \
	echo "go test -tags kube -run '$$names'" $$dirs; \
	go test -tags kube -count=1 -p 1 -run "^($$names)$$" $$dirs

.PHONY: cases
cases: build binaries-etcd-all binaries-kube binaries-s3 ## accidents and field cases on real etcd
	go test -tags cases -count=1 -p 1 -timeout 40m ./test/cases/...

# What takes long by its number: accidents after each step alone, walks of all
# states at full length. Such a test is named TestSweep…, and nothing else runs
# here. Half of it waits, so two run at a time: with four, which look and probe while
# they wait, a pivot takes twice the processor. The walks, which need one processor and
# no etcd, go beside them.
.PHONY: sweep
sweep: build $(NFPM) binaries-etcd-all binaries-kube binaries-s3 ## the long ones beside test and cases: each step, all walks (up to an hour)
	@command -v strace >/dev/null || { apt-get update -qq; DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends strace; } # it makes a disk slow
	@swept=$$(grep -rlE --include='*_test.go' '^func TestSweep' $(wildcard pkg cmd release test) | xargs dirname | sort -u | grep -vx pkg/pivot | sed 's|^|./|'); \
	echo "go test -tags sweep -run TestSweep ./pkg/pivot" $$swept; \
	nice -n 19 $(MAKE) --no-print-directory sweep-alone & alone=$$!; rc=0; \
	go test -tags sweep -count=1 -p 1 -parallel 2 -timeout 60m -run '^TestSweep' $$swept || rc=$$?; \
	wait $$alone && exit $$rc

# What needs no cluster takes what the clusters leave of the processor. Fuzzing is
# first: the operator's clusters leave too little to compile for it. Its inputs are
# limited by their number: by time, Go's fuzzer may fail at its own deadline (golang/go#75804).
.PHONY: sweep-alone
sweep-alone:
	go test -run '^$$' -fuzz '^FuzzLog$$' -fuzztime 120000x -fuzzminimizetime 1x ./pkg/selfhost/datadir
	go test -run '^$$' -fuzz '^FuzzDatabase$$' -fuzztime 800x -fuzzminimizetime 1x ./pkg/selfhost/datadir
	$(MAKE) fuzz
	go test -tags sweep -count=1 -timeout 60m -run '^TestSweep' ./pkg/pivot

# `make test` runs the seeds of every target. Those of datadir are above, with their own numbers.
.PHONY: fuzz
fuzz: ## each reader of outside data, with N generated inputs (default 10000; ONLY=FuzzConfig, a pattern)
	@grep -rEo --include='*_test.go' --exclude-dir=datadir '^func Fuzz\w+' cmd internal pkg | grep -E '$(ONLY)' | sort | \
	while IFS=': ' read -r file _ name; do \
		echo "$$name"; \
		go test -vet=off -run '^$$' -fuzz "^$$name\$$" -fuzztime $(or $(N),10000)x -fuzzminimizetime 1x "./$${file%/*}"; \
	done

# Hosts with systemd: nspawn containers, each in a network namespace. Nothing of
# them is left behind. As root.
.PHONY: e2e e2e-all e2e-quick e2e-up e2e-down e2e-tools e2e-next e2e-kube
e2e: build e2e-next e2e-tools e2e-kube ## on one and on three hosts with systemd: install, pivot, upgrade, reboots under load, the runbooks
	go test -tags e2e -count=1 -v -timeout 60m -skip '^TestAll' ./test/e2e

# What passed is not done again by the same version: it goes on where it ended.
e2e-all: build e2e-next e2e-before e2e-tools e2e-kube ## that and every accident on hosts, about two hours; resumes (ONLY=TestAllUnits/disk, a pattern)
	E2E_PASSED=$(CURDIR)/bin/e2e/passed-$(VERSION) go test -tags e2e -count=1 -v -timeout 150m -run '$(or $(ONLY),.)' ./test/e2e

e2e-quick: build e2e-next e2e-tools e2e-pods ## the short form: one host at a time, systemd's and a kubelet's
	go test -tags e2e -count=1 -short -timeout 10m -skip '^TestAll' ./test/e2e

e2e-up: build e2e-tools ## N hosts to look around on (default 1); go run ./test/e2e sh 1 CMD
	go run ./test/e2e up $(or $(N),1)

e2e-down: ## take them away
	go run ./test/e2e down

e2e-tools:
	@command -v systemd-nspawn >/dev/null && command -v ip >/dev/null && command -v runc >/dev/null && command -v iptables >/dev/null || { apt-get update -qq; \
		DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends systemd-container iproute2 procps runc iptables; }

# containerd, Kubernetes and images, without a registry: what kubeadm asks for by
# name is made as ours is, of other programs.
KUBE_IMAGES = kube-apiserver kube-controller-manager kube-scheduler
KUBEADM_ETCD = 3.7.0-0
PUT_IMAGE = put() { $(RELEASE) image --epoch 0 --notices $(DIST)/notices --name "$$1" --version "$$2" --binaries "$$3" --out "$$5" $$(go env GOARCH)="$$4"; }

.PHONY: e2e-pods
e2e-pods: build
	@mkdir -p bin/e2e/pause
	test/kube/ensure containerd >bin/e2e/containerd
	test/kube/ensure kube kubelet >bin/e2e/kube
	@$(MAKE) image VERSION="$(VERSION)" ARCHS=$$(go env GOARCH)
	@rm -f bin/e2e/*.tar && cp $(DIST)/etcd-selfhost-$(VERSION)-image.tar bin/e2e/
	@go build -ldflags "-s -w" -o bin/e2e/pause/pause ./test/e2e/pause
	@$(PUT_IMAGE); put docker.io/library/pause e2e pause bin/e2e/pause bin/e2e/pause.tar

e2e-kube: e2e-pods
	@etcd=$$(test/kube/ensure etcd v3.7.3 etcdctl); cp "$$etcd/etcdctl" bin/e2e/
	@test/kube/ensure kube $(KUBE_IMAGES) kubeadm kubectl kubelet kube-proxy >/dev/null; mkdir -p bin/e2e/kubeadm
	@$(PUT_IMAGE); kube=$$(cat bin/e2e/kube); \
	for b in $(KUBE_IMAGES); do \
		to=bin/e2e/kubeadm/$$b-$${kube##*/}.tar; [[ -f $$to ]] || put registry.k8s.io/$$b "$${kube##*/}" $$b "$$kube" "$$to"; \
	done; \
	to=bin/e2e/kubeadm/stock-etcd-$(KUBEADM_ETCD).tar; if [[ ! -f $$to ]]; then \
		at=$$(mktemp -d); trap 'rm -rf "$$at"' EXIT; mkdir -p "$$at/usr/local/bin"; etcd=$$(test/kube/ensure etcd v3.7.3 etcd); \
		cp "$$etcd/etcd" "$$at/"; cp "$$etcd/etcd" "$$at/usr/local/bin/"; \
		put registry.k8s.io/etcd $(KUBEADM_ETCD) etcd,usr/local/bin/etcd "$$at" "$$to"; \
	fi

# A later release, to upgrade to.
e2e-next:
	@go build $(subst Version=$(VERSION),Version=$(VERSION)-next,$(BUILD_FLAGS)) -o bin/bootstrap-next ./cmd/bootstrap

# One from before, to go back to: the oldest that reads the state of this one, which is the commit
# that brought the present format of slots.json.
.PHONY: e2e-before
e2e-before:
	@format=$$(grep -oE 'durable.Format\{V: [0-9]+' pkg/selfhost/agent/internal/state/formats.go); \
	commit=$$(git log --reverse --format=%h -S"$$format" -- pkg/selfhost/agent | sed -n 1p); if [[ $$(bin/bootstrap-before version 2>/dev/null) != *$$commit* ]]; then \
		tmp=$$(mktemp -d); trap 'rm -rf "$$tmp"' EXIT; git archive "$$commit" | tar -xf - -C "$$tmp"; \
		go build -C "$$tmp" $(subst Version=$(VERSION),Version=$$commit,$(BUILD_FLAGS)) -o $(CURDIR)/bin/bootstrap-before ./cmd/bootstrap; \
	fi

.PHONY: bench
bench: build binaries-etcd binaries-kube ## measure; BENCH=NAME for one subject alone
	go run ./test/bench $(BENCH)

.PHONY: binaries-etcd binaries-etcd-older binaries-etcd-all binaries-kube binaries-s3
binaries-etcd:
	@test/kube/ensure etcd v3.7.3 >/dev/null

# What the demo downgrades to (demo.OlderEtcd).
binaries-etcd-older:
	@test/kube/ensure etcd v3.6.16 etcd >/dev/null

binaries-etcd-all:
	@for v in $$(test/kube/ensure versions etcd); do test/kube/ensure etcd "$$v" >/dev/null; done

binaries-kube:
	@test/kube/ensure kube >/dev/null

# The S3 server that archives are tested on.
binaries-s3:
	@test/kube/ensure versitygw >/dev/null

##@ Check

# Files with build tags are looked at too. The import fences are the tests
# named Test...Fence...; that there are some is part of the check.
# Names each line of more than 120 columns: a tab is four, what a literal holds does not count.
LONG = {l = $$0; gsub(/"([^"\\]|\\.)*"|`[^`]*`|[\200-\277]/, "", l); gsub(/\t/, "    ", l)} \
	length(l) > 120 && l !~ /\+kubebuilder|go:generate/ {print FILENAME ":" FNR ": longer than 120 columns"; long = 1} \
	END {exit long}

.PHONY: lint
lint: $(STATICCHECK) ## gofmt, go vet, staticcheck and the import fences
	@bad=$$(gofmt -l .); if [[ -n $$bad ]]; then echo "not formatted (make generate):"; echo "$$bad"; exit 1; fi
	@git ls-files '*.go' | grep -v zz_generated | xargs awk '$(LONG)'
	go vet ./...
	go vet -tags cases,sweep,e2e,kube ./...
	$(STATICCHECK) -tags cases,sweep,e2e,kube ./...
	@fenced=$$({ grep -rlE --include='*_test.go' '^func Test\w*Fence' $(wildcard pkg cmd internal test) || [[ $$? == 1 ]]; } | xargs -r dirname | sort -u | sed 's|^|./|'); \
	if [[ -z $$fenced ]]; then echo "no import fence test found"; exit 1; fi; \
	echo "go test -run Fence" $$fenced; go test -run Fence $$fenced

.PHONY: api
api: $(APIDIFF) ## that programs and scripts written for the first release still work: Go names, verbs, flags, JSON, RPCs, CRDs
	@go test -vet=off ./test/api/...
	@test/api/check $(APIDIFF)

# Its dependencies stay out of the main module. Where go made nothing new, the
# file is left alone.
.PHONY: $(STATICCHECK)
$(STATICCHECK):
	@go build -C test/tools -mod=readonly -buildvcs=false -o $(CURDIR)/$@ honnef.co/go/tools/cmd/staticcheck

.PHONY: $(APIDIFF)
$(APIDIFF):
	@go build -C test/tools -mod=readonly -buildvcs=false -o $(CURDIR)/$@ golang.org/x/exp/cmd/apidiff

.PHONY: $(CONTROLLER_GEN)
$(CONTROLLER_GEN):
	@go build -C test/controllergen -mod=readonly -buildvcs=false -o $(CURDIR)/$@ sigs.k8s.io/controller-tools/cmd/controller-gen

.PHONY: $(NFPM)
$(NFPM):
	@go build -C test/nfpm -mod=readonly -buildvcs=false -o $(CURDIR)/$@ github.com/goreleaser/nfpm/v2/cmd/nfpm

.PHONY: generate
generate: $(CONTROLLER_GEN) ## everything that is made from something else: go generate, gofmt, go mod tidy
	go generate ./...
	gofmt -w .
	go mod tidy
	go -C test/tools mod tidy
	go -C test/controllergen mod tidy
	go -C test/nfpm mod tidy

.PHONY: verify
verify: ## that generate would change nothing, tried on a copy
	@tmp=$$(mktemp -d); trap 'rm -rf "$$tmp"' EXIT; mkdir "$$tmp/have"; \
	git ls-files -z --cached --others --exclude-standard | \
		while IFS= read -r -d '' f; do if [[ -e $$f || -L $$f ]]; then printf '%s\0' "$$f"; fi; done | \
		tar --null -T - -cf - | tar -xf - -C "$$tmp/have"; \
	cp -a "$$tmp/have" "$$tmp/want"; \
	$(MAKE) -C "$$tmp/want" generate; \
	if ! (cd "$$tmp" && diff -Nru --exclude=bin have want); then echo "out of date: run make generate"; exit 1; fi; \
	echo "verify: all up to date"

.PHONY: help
help: ## this list
	@awk 'BEGIN {FS = ":.*## "} /^##@ / {printf "\n%s\n", substr($$0, 5)} /^[a-z-]+:.*## / {printf "  make %-11s %s\n", $$1, $$2}' Makefile
