package messenger

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/http/httptrace"
	"net/mail"
	"net/smtp"
	"slices"
	"strings"
	"time"

	shoutrrr "github.com/nicholas-fedor/shoutrrr/pkg/services/email/smtp"
)

// sendMail speaks SMTP itself, because Shoutrrr cannot be interrupted, and has neither AUTH LOGIN nor a Message-ID.
func sendMail(s *shoutrrr.Service, m Message, r *relay) error {
	c := s.Config
	c.FixEmailTags()
	dialer := net.Dialer{Timeout: shortTimeout} // many hosters drop these ports, and another node may do better
	conn, err := dialer.DialContext(r.ctx, "tcp", net.JoinHostPort(c.Host, fmt.Sprint(c.Port)))
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(r.ctx, func() { conn.Close() })()

	client, err := greet(conn, c)
	if err != nil {
		return err
	}
	if auth := mailAuth(c); auth != nil {
		if err := client.Auth(auth); err != nil {
			return fmt.Errorf("logging in: %w", err)
		}
	}

	if err := client.Mail(c.FromAddress); err != nil {
		return fmt.Errorf("sender: %w", err)
	}
	for _, to := range c.ToAddresses {
		if err := client.Rcpt(to); err != nil {
			return fmt.Errorf("recipient: %w", err)
		}
	}
	data, err := client.Data()
	if err != nil {
		return err
	}

	if trace := httptrace.ContextClientTrace(r.ctx); trace != nil && trace.WroteRequest != nil {
		trace.WroteRequest(httptrace.WroteRequestInfo{}) // from here on, the mail may arrive in spite of a timeout
	}
	if _, err := fmt.Fprint(data, mailText(c, m)); err != nil {
		return err
	}
	if err := data.Close(); err != nil {
		return err
	}
	_ = client.Quit() // the server has accepted the mail
	return nil
}

// greet begins a session, with TLS if the port or the server has it.
func greet(conn net.Conn, c *shoutrrr.Config) (*smtp.Client, error) {
	secure := &tls.Config{ServerName: c.Host, InsecureSkipVerify: c.SkipTLSVerify}
	implicit := c.Encryption == shoutrrr.EncImplicitTLS ||
		c.Encryption == shoutrrr.EncAuto && c.Port == shoutrrr.ImplicitTLSPort
	if implicit {
		conn = tls.Client(conn, secure)
	}
	client, err := smtp.NewClient(conn, c.Host)
	if err != nil {
		return nil, err
	}

	// Strict servers reject "localhost". A client without a name gives its address (RFC 5321, section 4.1.4).
	name := c.ClientHost
	if name == "localhost" || name == "auto" {
		ip := conn.LocalAddr().(*net.TCPAddr).IP
		if name = "[" + ip.String() + "]"; ip.To4() == nil {
			name = "[IPv6:" + ip.String() + "]"
		}
	}
	if err := client.Hello(name); err != nil {
		return nil, err
	}

	offered, _ := client.Extension("STARTTLS")
	required := c.RequireStartTLS || c.Encryption == shoutrrr.EncExplicitTLS
	// net/smtp guards only a password. A token needs TLS, too (RFC 7628, section 3), unless the URL turns it off.
	token := c.Auth == shoutrrr.AuthTypes.OAuth2 && !conn.RemoteAddr().(*net.TCPAddr).IP.IsLoopback()
	switch {
	case implicit, !c.UseStartTLS && !required:
	case offered:
		return client, client.StartTLS(secure)
	case required, token:
		return nil, errors.New("the server does not offer STARTTLS")
	}
	return client, nil
}

func mailAuth(c *shoutrrr.Config) smtp.Auth {
	switch c.Auth {
	case shoutrrr.AuthTypes.Plain:
		plain := smtp.PlainAuth("", c.Username, c.Password, c.Host)
		return &passwordAuth{plain: plain, login: []string{c.Username, c.Password}}
	case shoutrrr.AuthTypes.CRAMMD5:
		return smtp.CRAMMD5Auth(c.Username, c.Password)
	case shoutrrr.AuthTypes.OAuth2:
		return shoutrrr.OAuth2Auth(c.Username, c.Password)
	}
	return nil
}

// passwordAuth uses PLAIN, or LOGIN if the server offers only that, as Microsoft's do.
type passwordAuth struct {
	plain smtp.Auth // also refuses to send a password without TLS
	login []string  // the remaining answers of LOGIN
}

func (a *passwordAuth) Start(server *smtp.ServerInfo) (string, []byte, error) {
	mechanism, response, err := a.plain.Start(server)
	if err == nil && !slices.Contains(server.Auth, "PLAIN") && slices.Contains(server.Auth, "LOGIN") {
		return "LOGIN", nil, nil
	}
	a.login = nil
	return mechanism, response, err
}

func (a *passwordAuth) Next(challenge []byte, more bool) ([]byte, error) {
	if !more || len(a.login) == 0 {
		return a.plain.Next(challenge, more)
	}
	answer := a.login[0]
	a.login = a.login[1:]
	return []byte(answer), nil
}

// mailText returns a mail in ASCII, with lines that are short enough for SMTP.
func mailText(c *shoutrrr.Config, m Message) string {
	_, domain, _ := strings.Cut(c.FromAddress, "@")
	subject := mime.QEncoding.Encode("utf-8", clip(m.Title, 200)) // also encodes line breaks

	var text strings.Builder
	for _, line := range []string{
		"From: " + (&mail.Address{Name: c.FromName, Address: c.FromAddress}).String(),
		"To: " + strings.Join(c.ToAddresses, ", "),
		"Subject: " + strings.ReplaceAll(subject, "?= =?", "?=\r\n =?"),
		"Date: " + time.Now().Format(time.RFC1123Z),
		"Message-ID: <" + m.id() + "@" + cmp.Or(domain, "localhost") + ">",
		"Auto-Submitted: auto-generated",
		"MIME-Version: 1.0",
		"Content-Type: text/plain; charset=utf-8",
		"Content-Transfer-Encoding: quoted-printable",
		"",
	} {
		text.WriteString(line + "\r\n")
	}

	body := quotedprintable.NewWriter(&text) // writing to a Builder cannot fail
	fmt.Fprint(body, m.text())
	body.Close()
	return text.String()
}
