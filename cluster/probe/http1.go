package probe

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
)

// exchangeHTTP1 sends a request, and reads the header of the final response.
//
// It does not use http.ReadResponse, which is strict in order to protect proxies. That function refuses responses that
// curl and browsers accept.
func exchangeHTTP1(conn io.ReadWriter, request []byte, padded bool) (r response, err error) {
	if padded {
		request = pad(request)
	}
	if _, err := conn.Write(request); err != nil {
		return r, inOwnWords(err, "TLS error")
	}

	limit := &io.LimitedReader{R: conn, N: maxHeader}
	reader := bufio.NewReader(limit)
	for err == nil && !r.isFinal() {
		r, err = readHeader(reader)
	}
	if limit.N == 0 {
		return r, errLongHeader
	}

	limit.N = 2 * maxSearched // stops reading an endless chunk size or trailer
	return r, err
}

// pad makes a request larger than a packet by adding a header field.
func pad(request []byte) []byte {
	const field, end = "X-Padding: ", "\r\n\r\n"
	head := bytes.TrimSuffix(request, []byte("\r\n"))
	fill := max(0, minRequest-len(head)-len(field)-len(end))
	return slices.Concat(head, []byte(field), bytes.Repeat([]byte("x"), fill), []byte(end))
}

// readHeader reads the status line and the fields of a response.
func readHeader(reader *bufio.Reader) (r response, err error) {
	line, err := readLine(reader)
	if err != nil {
		return r, err
	}

	var version string
	_, _ = fmt.Sscanf(line, "%s %d", &version, &r.status)
	_, _, ok := http.ParseHTTPVersion(version)
	if !ok && version != "HTTP/2" || r.status < 100 || r.status > 999 {
		return r, errMalformed
	}

	header, err := readFields(reader)
	if err != nil && err != io.ErrUnexpectedEOF { // scripts that answer through netcat often omit the empty line
		return r, err
	}
	r.gzip = slices.Contains(slices.Concat(header["content-encoding"], header["transfer-encoding"]), "gzip")
	r.body, err = bodyOf(reader, r.status, header)
	return r, err
}

// readFields reads a header or trailer, and returns the items in the fields that describe the body.
func readFields(reader *bufio.Reader) (map[string][]string, error) {
	header, name := map[string][]string{}, ""
	for {
		line, err := readLine(reader)
		if err != nil || line == "" {
			return header, err
		}

		line = strings.ToLower(line)
		value, ok := line, true
		if line[0] != ' ' && line[0] != '\t' { // otherwise the line continues the previous field
			name, value, ok = strings.Cut(line, ":")
		}

		if !ok || strings.Contains(line, "\x00") {
			return nil, errMalformed
		}

		if name == "content-length" || name == "content-encoding" || name == "transfer-encoding" {
			header[name] = append(header[name], strings.Fields(strings.ReplaceAll(value, ",", " "))...)
		}
	}
}

// bodyOf returns the body that follows a header (RFC 9112, section 6.3).
func bodyOf(reader *bufio.Reader, status int, header map[string][]string) (io.Reader, error) {
	unknown := func(coding string) bool {
		return !slices.Contains([]string{"chunked", "identity", "gzip", "deflate"}, coding)
	}
	codings, lengths := header["transfer-encoding"], slices.Compact(header["content-length"])
	switch {
	case !mayHaveBody(status):
		return http.NoBody, nil
	case slices.ContainsFunc(codings, unknown):
		return nil, errMalformed
	case slices.Contains(codings, "chunked"):
		return &pieces{next: chunks(reader)}, nil
	}
	if _, ok := header["content-length"]; !ok {
		return reader, nil
	}

	var length int64
	_, err := fmt.Sscanf(strings.Join(lengths, " "), "%d", &length)
	if err != nil || length < 0 || len(lengths) > 1 {
		return nil, errMalformed
	}
	return &pieces{from: reader, left: length, next: func() (io.Reader, int64, error) { return nil, 0, io.EOF }}, nil
}

// chunks returns a function that finds the next chunk. Unlike httputil.NewChunkedReader, it accepts lines that end
// without CR.
func chunks(reader *bufio.Reader) func() (io.Reader, int64, error) {
	first := true
	return func() (io.Reader, int64, error) {
		if !first { // the previous chunk must end here
			if rest, err := readLine(reader); err != nil || rest != "" {
				return nil, 0, cmp.Or[error](err, errMalformed)
			}
		}
		first = false

		line, err := readLine(reader)
		if err != nil {
			return nil, 0, err
		}

		var size int64
		if _, err := fmt.Sscanf(line, "%x", &size); err != nil || size < 0 {
			return nil, 0, errMalformed
		}
		if size > 0 {
			return reader, size, nil
		}

		_, err = readFields(reader)
		return nil, 0, cmp.Or(err, io.EOF)
	}
}

// readLine returns the next line without its end, which is CRLF or LF.
func readLine(reader *bufio.Reader) (string, error) {
	line, err := reader.ReadString('\n')
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return strings.TrimRight(line, "\r\n"), err
}

// pieces reads a body that consists of pieces of known lengths.
type pieces struct {
	from io.Reader
	left int64                            // octets of the current piece
	next func() (io.Reader, int64, error) // returns io.EOF after the last piece
	err  error
}

func (p *pieces) Read(to []byte) (int, error) {
	for p.left == 0 && p.err == nil {
		p.from, p.left, p.err = p.next()
	}
	if p.err != nil {
		return 0, p.err
	}

	n, err := p.from.Read(to[:min(int64(len(to)), p.left)])
	if p.left -= int64(n); err == io.EOF && p.left > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}
