package probe

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const errStreamReset = detailError("HTTP/2 stream reset")

// exchangeHTTP2 is like exchangeHTTP1, for HTTP/2. It does not use the client of net/http, whose goroutines would
// outlive the probe.
func exchangeHTTP2(conn io.ReadWriter, request []byte, padded bool) (response, error) {
	const window = 1 << 30 // more than a probe reads, so it needs no update
	out := bytes.NewBufferString(http2.ClientPreface)
	first := http2.NewFramer(out, nil) // writes to memory, and cannot fail
	_ = first.WriteSettings(
		http2.Setting{ID: http2.SettingEnablePush},
		http2.Setting{ID: http2.SettingInitialWindowSize, Val: window},
	)
	_ = first.WriteWindowUpdate(0, window)
	_ = first.WriteHeaders(http2.HeadersFrameParam{
		StreamID:      1,
		BlockFragment: headerBlock(request, padded),
		EndStream:     true,
		EndHeaders:    true,
	})
	if _, err := out.WriteTo(conn); err != nil {
		return response{}, inOwnWords(err, "TLS error")
	}

	s := &stream{framer: http2.NewFramer(conn, conn)}
	s.framer.ReadMetaHeaders, s.framer.MaxHeaderListSize = hpack.NewDecoder(4096, nil), maxHeader
	s.framer.SetMaxReadFrameSize(16 << 10) // the default of the protocol
	s.body = &pieces{next: s.next}

	for !s.isFinal() {
		if _, n, err := s.next(); err != nil || n > 0 {
			return response{}, cmp.Or[error](err, errMalformed)
		}
	}
	return s.response, nil
}

// headerBlock translates an HTTP/1.1 request into a header block of HTTP/2 (RFC 9113, sections 8.2 and 8.3).
func headerBlock(request []byte, padded bool) []byte {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	add := func(name, value string) { _ = encoder.WriteField(hpack.HeaderField{Name: name, Value: value}) }

	lines := strings.Split(strings.TrimSuffix(string(request), "\r\n\r\n"), "\r\n")
	add(":method", "GET")
	add(":scheme", "https")
	add(":path", strings.TrimSuffix(strings.TrimPrefix(lines[0], "GET "), " HTTP/1.1"))

	for _, line := range lines[1:] {
		name, value, _ := strings.Cut(line, ": ")
		if name = strings.ToLower(name); name == "host" { // net/http writes it first
			add(":authority", value)
		} else if name != "te" && !isConnectionField(name) {
			add(name, value)
		}
	}

	if padded {
		add("x-padding", strings.Repeat("X", max(0, minRequest-block.Len()))) // HPACK would compress a lower-case x
	}
	return block.Bytes()
}

// isConnectionField reports whether a field is one that HTTP/2 forbids (RFC 9113, section 8.2.2).
func isConnectionField(name string) bool {
	forbidden := []string{"connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"}
	return slices.Contains(forbidden, name)
}

// stream reads the only response on a connection.
type stream struct {
	response
	framer *http2.Framer
	ended  bool
	sized  bool  // the response declares the length of its body
	due    int64 // octets that Content-Length still promises
}

// next reads a frame, and returns its part of the body, which may be empty.
func (s *stream) next() (io.Reader, int64, error) {
	if s.ended {
		return nil, 0, cmp.Or(s.lengthError(), io.EOF)
	}

	frame, err := s.framer.ReadFrame()
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, 0, err
	}

	// A write may fail because the server has closed the connection after its response, so only reads decide.
	switch f := frame.(type) {
	case *http2.DataFrame:
		size := int64(len(f.Data()))
		s.ended, s.due = f.StreamEnded(), s.due-size
		return bytes.NewReader(f.Data()), size, s.lengthError()
	case *http2.MetaHeadersFrame:
		if s.ended = f.StreamEnded(); !s.isFinal() { // otherwise it is the trailer
			err = s.readHeader(f)
		}
	case *http2.SettingsFrame:
		if !f.IsAck() {
			_ = s.framer.WriteSettingsAck()
		}
	case *http2.PingFrame:
		if !f.IsAck() {
			_ = s.framer.WritePing(true, f.Data)
		}
	case *http2.RSTStreamFrame:
		err = errStreamReset
	case *http2.GoAwayFrame:
		if f.LastStreamID == 0 || f.ErrCode != http2.ErrCodeNo { // otherwise the server still answers
			err = errStreamReset
		}
	}
	return nil, 0, err
}

// readHeader takes the status and the description of the body from a header.
func (s *stream) readHeader(f *http2.MetaHeadersFrame) (err error) {
	header := http.Header{}
	for _, field := range f.Fields {
		if isConnectionField(field.Name) {
			return errMalformed
		}
		header.Add(field.Name, field.Value)
	}

	if s.status, err = strconv.Atoi(f.PseudoValue("status")); err != nil {
		return errMalformed
	}

	s.gzip = strings.EqualFold(header.Get("Content-Encoding"), "gzip")
	length := header.Get("Content-Length")
	if s.sized = length != "" && mayHaveBody(s.status); s.sized {
		s.due, err = strconv.ParseInt(length, 10, 64)
	}
	return err
}

// lengthError returns an error if the body is longer than declared, or has ended and is shorter (RFC 9113, section
// 8.1.1).
func (s *stream) lengthError() error {
	switch {
	case s.sized && s.due < 0:
		return errMalformed
	case s.sized && s.due > 0 && s.ended:
		return io.ErrUnexpectedEOF
	}
	return nil
}
