package config

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io/fs"
	"net/netip"
	neturl "net/url"
	"strconv"
	"strings"
	"unicode"

	"leeward/internal/messenger"
)

func url() kind {
	return textual("URL", "a URL", func(text string) (string, error) {
		u, err := neturl.Parse(text)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			return "", fmt.Errorf("invalid URL %q: it must begin with http:// or https://", text)
		}
		return text, nil
	})
}

// hook accepts a URL that may be secret: errors do not repeat it.
func hook() kind {
	return textual("URL", "a URL", func(text string) (string, error) {
		if _, err := url().parse(text); err != nil {
			return "", fmt.Errorf("must be a URL that begins with http:// or https://")
		}
		return text, nil
	})
}

// receiver accepts the URL of a webhook or of a messenger. Errors do not repeat it.
func receiver() kind {
	return textual("URL", "a URL", func(text string) (string, error) {
		if _, err := url().parse(text); err == nil {
			return text, nil
		}
		_, err := messenger.Parse(text)
		return text, err
	})
}

// CheckReceiver returns an error unless text is a valid URL for incidents.webhooks.
func CheckReceiver(text string) error {
	_, err := receiver().parse(text)
	return err
}

// link accepts a URL that may contain {id}.
func link() kind {
	return textual("URL", "a URL", func(text string) (string, error) {
		if _, err := url().parse(strings.ReplaceAll(text, "{id}", "id")); err != nil {
			return "", fmt.Errorf("invalid URL %q: it must begin with http:// or https://", text)
		}
		return text, nil
	})
}

func requestTarget() kind {
	return textual("text that begins with `/`", "a path", func(text string) (string, error) {
		if !strings.HasPrefix(text, "/") || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r >= 0x7f || r == '#' }) {
			return "", fmt.Errorf("invalid URL path %q: it must begin with / and have no spaces", text)
		}
		return text, nil
	})
}

// header accepts an HTTP header. Errors do not contain the header, because its value may be secret.
func header() kind {
	return textual("header", `a header, such as "X-Room: noc"`, func(text string) (string, error) {
		name, value, ok := strings.Cut(text, ":")
		separator := func(r rune) bool {
			return r <= ' ' || r >= 0x7f || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r)
		}
		if !ok || name == "" || strings.ContainsFunc(name, separator) || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r == 0x7f }) {
			return "", fmt.Errorf(`invalid header (example: "X-Room: noc")`)
		}
		return name + ": " + strings.TrimSpace(value), nil
	})
}

// host accepts a host name or address, with or without a port, or "".
func host() kind {
	return textual("host", "a host", func(text string) (string, error) {
		if strings.ContainsFunc(text, func(r rune) bool {
			return r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune(".-_:[]", r)
		}) {
			return "", fmt.Errorf("invalid host name or address %q", text)
		}
		return text, nil
	})
}

// destination accepts unix:PATH, tcp:HOST:PORT or file:PATH. The packaged systemd unit permits the paths in the example.
func destination() kind {
	return textual("`unix:PATH`, `tcp:HOST:PORT` or `file:PATH`", "a destination", func(text string) (Destination, error) {
		network, address, _ := strings.Cut(text, ":")
		valid := false
		switch network {
		case "unix", "file":
			_, err := path().parse(address)
			valid = err == nil && address != ""
		case "tcp":
			valid = isHostPort(address)
		}
		if !valid {
			return Destination{}, fmt.Errorf("invalid destination %q (examples: unix:/run/leeward/dnstap.sock, tcp:127.0.0.1:6000, "+
				"file:/var/lib/leeward/queries.dnstap)", text)
		}
		return Destination{network, address}, nil
	})
}

// isHostPort reports whether text is an address or host name with a port.
func isHostPort(text string) bool {
	if ap, err := netip.ParseAddrPort(text); err == nil {
		return ap.Port() > 0
	}
	host, port, _ := strings.Cut(text, ":")
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0 && isHost(host)
}

// fileMode accepts the mode of a socket as text in octal. The mode needs quotes, because a plain 0660 is a different number in YAML
// and TOML, and an error in JSON.
func fileMode() kind {
	return textual("file mode", anyText, func(text string) (fs.FileMode, error) {
		mode, err := strconv.ParseUint(text, 8, 32)
		if err != nil || mode&^0o666 != 0 || mode&0o600 != 0o600 {
			return 0, fmt.Errorf("invalid socket mode %q (examples: 0600, 0660)", text)
		}
		return fs.FileMode(mode), nil
	})
}

// sum256 accepts a SHA-256 in hex. Errors do not repeat the value, because it may be the token itself.
func sum256() kind {
	return textual("hex", "a SHA-256 in hex", func(text string) (sum [32]byte, err error) {
		octets, err := hex.DecodeString(text)
		if err != nil || len(octets) != len(sum) {
			return sum, fmt.Errorf("must be a SHA-256 of 64 hex digits, as leeward tokens new prints")
		}
		return [32]byte(octets), nil
	})
}

// secret accepts a TSIG key in base64. Errors do not repeat it.
func secret() kind { return textual("base64", "a secret in base64", parseSecret) }

func parseSecret(text string) (Secret, error) {
	octets, err := base64.StdEncoding.DecodeString(text)
	switch {
	case err != nil:
		return nil, fmt.Errorf("not base64 (%s)", makeKey)
	case len(octets) < 16:
		return nil, fmt.Errorf("the secret has %d octets, but needs at least 16 (%s)", len(octets), makeKey)
	}
	return octets, nil
}
