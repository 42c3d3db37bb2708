package dnsserver

import (
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"syscall"
)

// buffer has room for any message with the two octets of its length, and for any PROXY header.
type buffer [proxyFixed + maxMessage]byte

// bufferPool lends buffers to connections while they have data.
var bufferPool = sync.Pool{New: func() any { return new(buffer) }}

// maxPartial is the size limit for copying an incomplete message. A connection makes this copy before it waits, so that
// its buffer can go back to the pool. With a longer message, the connection keeps the buffer. Otherwise a client could
// cause a long copy with every single octet.
const maxPartial = 1 << 10

// tcpReader reads the messages of a connection. An idle connection has no buffer.
type tcpReader struct {
	raw         syscall.RawConn
	beforeWait  func() error          // called before the reader waits for data
	receiveFunc func(fd uintptr) bool // receive(), stored because creating the value allocates memory
	buf         *buffer               // contains unread; nil while the connection waits
	unread      []byte
	incomplete  []byte // beginning of an incomplete message while there is no buf
	err         error  // error of the last receive

	// The reader of an encrypted connection reads from source instead of raw.
	source  io.Reader
	records *tcpReader // reads the TLS records that source decrypts; nil: source itself waits for data

	overhead int // in a reader of TLS records: octets consumed since the last DNS data
}

func newTCPReader(conn net.Conn, before func() error) (*tcpReader, error) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return &tcpReader{source: conn, beforeWait: before}, nil
	}

	raw, err := tcp.SyscallConn()
	s := &tcpReader{raw: raw, beforeWait: before}
	s.receiveFunc = s.receive
	return s, err
}

// prepend gives a new reader the data that another process has received.
func (s *tcpReader) prepend(data []byte) {
	if len(data) > 0 {
		s.buf = bufferPool.Get().(*buffer)
		s.unread = s.buf[:copy(s.buf[:], data)]
	}
}

// peek waits for n octets, and returns them without consuming them. After an error, it returns the octets that have
// arrived. The result is valid until the next call.
func (s *tcpReader) peek(n int) ([]byte, error) {
	for len(s.unread) < n {
		if err := s.fill(); err != nil {
			return s.unread, err
		}
	}
	return s.unread[:n], nil
}

// discard consumes octets that peek() returned.
func (s *tcpReader) discard(n int) { s.unread = s.unread[n:] }

// hasMessage reports whether the unread data contains a complete message.
func (s *tcpReader) hasMessage() bool {
	return len(s.unread) >= 2 && len(s.unread)-2 >= int(get16(s.unread, 0))
}

// waitMessage waits until the unread data contains a complete message.
func (s *tcpReader) waitMessage() error {
	length, err := s.peek(2)
	if err == nil {
		_, err = s.peek(2 + int(get16(length, 0)))
	}
	return err
}

// next returns the next message without its length prefix (RFC 1035 4.2.2), and does not consume the message. Call next
// only if hasMessage is true. The result is valid until the next call of fill.
func (s *tcpReader) next() []byte { return s.unread[2 : 2+int(get16(s.unread, 0))] }

// message does the same as next, and consumes the message.
func (s *tcpReader) message() []byte {
	msg := s.next()
	s.discard(2 + len(msg))
	return msg
}

// fill waits for more data.
func (s *tcpReader) fill() error {
	if s.records != nil {
		return s.decrypt()
	}

	if err := s.beforeWait(); err != nil {
		return err
	}
	if s.source != nil {
		s.compact()
		return s.readSource()
	}

	if len(s.unread) < maxPartial {
		s.incomplete = slices.Clone(s.unread)
		s.release()
	} else if &s.unread[0] != &s.buf[0] {
		s.unread = s.buf[:copy(s.buf[:], s.unread)]
	}

	err := s.raw.Read(s.receiveFunc)
	if err == nil {
		err = s.err
	}
	if err != nil && s.buf == nil {
		s.unread = s.incomplete
	}
	return err
}

// compact moves the unread data to the beginning of a buffer.
func (s *tcpReader) compact() {
	if s.buf == nil {
		s.buf = bufferPool.Get().(*buffer)
	}
	s.unread = s.buf[:copy(s.buf[:], s.unread)]
}

// readSource appends data from source to the unread data. The caller must call compact first.
func (s *tcpReader) readSource() error {
	n, err := s.source.Read(s.buf[len(s.unread):])
	if s.unread = s.buf[:len(s.unread)+n]; n > 0 {
		return nil // a permanent error is returned by the next read
	}
	return err
}

// receive appends the available data to the unread data. It returns false if there is none yet.
func (s *tcpReader) receive(fd uintptr) bool {
	buf, size := s.buf, len(s.unread)
	if buf == nil {
		buf = bufferPool.Get().(*buffer)
		size = copy(buf[:], s.incomplete)
	}

	n, err := syscall.Read(int(fd), buf[size:])
	for errors.Is(err, syscall.EINTR) {
		n, err = syscall.Read(int(fd), buf[size:])
	}
	if n > 0 {
		s.buf, s.unread, s.incomplete, s.err = buf, buf[:size+n], nil, nil
		return true
	}

	if s.buf == nil {
		bufferPool.Put(buf)
	}
	if s.err = err; err == nil {
		s.err = io.EOF
	}
	return !errors.Is(err, syscall.EAGAIN)
}

// release gives the buffer back to the pool, and drops unread data.
func (s *tcpReader) release() {
	if s.buf != nil {
		bufferPool.Put(s.buf)
	}
	s.buf, s.unread = nil, nil
}

// close releases all buffers.
func (s *tcpReader) close() {
	if s.release(); s.records != nil {
		s.records.release()
	}
}

// decrypt adds the content of all records that have arrived to the unread data. If there is none, it waits.
func (s *tcpReader) decrypt() error {
	for {
		before := len(s.unread)
		var err error
		for s.compact(); err == nil && len(s.unread) < len(s.buf); {
			if err = s.readSource(); err == nil {
				s.records.overhead = 0
			}
		}

		switch {
		case len(s.unread) > before:
			return nil
		case err != errNoRecords:
			return err
		case before < maxPartial:
			partial := append([]byte(nil), s.unread...)
			s.release()
			s.unread = partial
		}

		if err := s.records.fill(); err != nil {
			return err
		}
	}
}
