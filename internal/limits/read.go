package limits

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Reader gives the bytes of r, and the limit's error if there are more than it allows. What
// io.LimitReader cuts off looks whole.
func (l *Limit) Reader(r io.Reader) io.Reader { return &reader{r, l, l.Most} }

type reader struct {
	from  io.Reader
	limit *Limit
	left  int64
}

func (r *reader) Read(p []byte) (int, error) {
	if r.left < 0 {
		return 0, r.limit.Err()
	}
	n, err := r.from.Read(p[:min(int64(len(p)), r.left+1)])
	if r.left -= int64(n); r.left < 0 {
		return n - 1, r.limit.Err()
	}
	return n, err
}

// ReadAll is io.ReadAll within the limit.
func (l *Limit) ReadAll(r io.Reader) ([]byte, error) { return io.ReadAll(l.Reader(r)) }

// ReadFile is os.ReadFile within the limit. People hand keys over in pipes, so that no disk has
// them: a pipe is read too, within PipeWriter and PipeTime.
func (l *Limit) ReadFile(path string) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0) // else a pipe's open waits for a writer
	if err != nil {
		return nil, err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return nil, err
	}
	pipe := st.Mode()&fs.ModeNamedPipe != 0
	if pipe {
		awaitWriter(f)
	}
	_ = f.SetReadDeadline(PipeTime.deadline()) // a regular file takes none
	data, err := l.ReadAll(f)
	switch {
	case errors.Is(err, l.Err()):
		return nil, fmt.Errorf("%s is too large: %w", path, err)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, fmt.Errorf("%s does not come to an end: %w", path, PipeTime.Err())
	case err == nil && pipe && len(data) == 0:
		return nil, fmt.Errorf("%s is a pipe into which nothing was written: %w", path, PipeWriter.Err())
	}
	return data, err
}

// awaitWriter gives a writer time to come. Without one, a read finds the pipe's end at once, while
// poll waits.
func awaitWriter(pipe *os.File) {
	raw, err := pipe.SyscallConn()
	if err != nil {
		return
	}
	until := PipeWriter.deadline()
	_ = raw.Control(func(fd uintptr) {
		for {
			left := max(0, int(time.Until(until).Milliseconds()))
			if _, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, left); err != unix.EINTR {
				return
			}
		}
	})
}

func (l *Limit) deadline() time.Time { return time.Now().Add(l.Time()) }
