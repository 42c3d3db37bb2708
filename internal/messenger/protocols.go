package messenger

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"mime"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/discord"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/matrix"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/telegram"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/email/smtp"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/incident/pagerduty"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/ntfy"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/pushover"
)

// protocols returns the protocols by the scheme of their URLs.
func protocols() map[string]protocol {
	return map[string]protocol{
		"smtp":      newProtocol("smtp://USER:PASSWORD@HOST:587/?from=ADDRESS&to=ADDRESS", sendMail),
		"ntfy":      newProtocol("ntfy://ntfy.sh/TOPIC", sendNtfy),
		"telegram":  newProtocol("telegram://TOKEN@telegram?chats=CHAT", sendTelegram),
		"discord":   newProtocol("discord://TOKEN@ID", sendDiscord),
		"matrix":    matrixProtocol(),
		"pushover":  newProtocol("pushover://shoutrrr:TOKEN@USER", sendPushover),
		"pagerduty": newProtocol("pagerduty:///KEY", sendPagerDuty),
	}
}

func sendMail(s *smtp.Service, m Message, _ *http.Client) error {
	s.Config.Subject = mime.QEncoding.Encode("utf-8", clip(m.Title, 200)) // also encodes line breaks
	s.Config.UseHTML = false
	return s.Send(m.text(), nil)
}

func sendNtfy(s *ntfy.Service, m Message, client *http.Client) error {
	s.SetHTTPClient(client)
	s.Config.Title = mime.QEncoding.Encode("utf-8", clip(m.Title, 200))
	if m.Urgent {
		s.Config.Priority = max(s.Config.Priority, ntfy.PriorityHigh)
	}
	return s.Send(clip(m.Body, 1000), nil) // more than 4,096 bytes become an attachment
}

// sendTelegram makes the requests itself, because Shoutrrr would use http.DefaultClient.
func sendTelegram(s *telegram.Service, m Message, client *http.Client) error {
	for _, chat := range s.Config.Chats {
		payload := telegram.SendMessagePayload{
			Text:                withoutMentions(clip(m.text(), 2000)),
			DisablePreview:      true,
			DisableNotification: !s.Config.Notification,
		}
		var thread string
		payload.ID, thread, _ = strings.Cut(chat, ":")
		if id, err := strconv.Atoi(thread); err == nil {
			payload.MessageThreadID = &id
		}

		if err := post(client, "https://api.telegram.org/bot"+s.Config.Token+"/sendMessage", payload); err != nil {
			return err
		}
	}
	return nil
}

// discordMarkup matches links, in which Discord would show a backslash, and the characters of its Markdown.
var discordMarkup = regexp.MustCompile("(?m)https?://[\\w./:#?=&%-]+$|^-|[\\\\*_~`|<>#\\[\\]]")

func sendDiscord(s *discord.Service, m Message, client *http.Client) error {
	const suppressEmbeds = 1 << 2
	content := discordMarkup.ReplaceAllStringFunc(m.text(), func(found string) string {
		if len(found) > 1 {
			return found
		}
		return `\` + found
	})
	body, err := json.Marshal(map[string]any{
		"content":          clip(content, 2000),
		"allowed_mentions": map[string]any{"parse": []string{}},
		"flags":            suppressEmbeds,
	})
	if err != nil {
		return err
	}

	s.HTTPClient, s.Config.JSON = client, true
	return s.Send(string(body), nil)
}

// matrixProtocol accepts only access tokens and IDs of rooms. With a user, Shoutrrr would log in to read the URL.
func matrixProtocol() protocol {
	p := newProtocol("matrix://:TOKEN@HOST/?rooms=!ROOM:SERVER", sendMatrix)
	valid := p.valid
	p.valid = func(u *url.URL) bool {
		query := u.Query()
		query.Del("disableTLS")
		notID := func(room string) bool { return !strings.HasPrefix(room, "!") }
		if len(query) != 1 || slices.ContainsFunc(strings.Split(query.Get("rooms"), ","), notID) {
			return false
		}

		token, _ := u.User.Password()
		return u.User.Username() == "" && token != "" && u.Host != "" && valid(u)
	}
	return p
}

// sendMatrix makes the requests itself, because Shoutrrr uses a POST that the specification does not have.
func sendMatrix(s *matrix.Service, m Message, client *http.Client) error {
	server := "https://" + s.Config.Host
	if s.Config.DisableTLS {
		server = "http://" + s.Config.Host
	}
	event := map[string]any{"msgtype": "m.text", "body": withoutMentions(m.text()), "m.mentions": struct{}{}}

	for _, room := range s.Config.Rooms {
		request, err := jsonRequest(http.MethodPut, fmt.Sprintf("%s/_matrix/client/v3/rooms/%s/send/m.room.message/%s",
			server, url.PathEscape(room), url.PathEscape(m.Key)), event)
		if err != nil {
			return err
		}
		request.Header.Set("Authorization", "Bearer "+s.Config.Password)
		if err := submit(client, request); err != nil {
			return err
		}
	}
	return nil
}

func sendPushover(s *pushover.Service, m Message, client *http.Client) error {
	s.Client, s.Config.Title = client, clip(m.Title, 250)
	if m.Urgent {
		s.Config.Priority = 1
	}
	return s.Send(clip(m.Body, 1024), nil)
}

// sendPagerDuty makes the event itself, because Shoutrrr's has no custom_details and no default host.
func sendPagerDuty(s *pagerduty.Service, m Message, client *http.Client) error {
	action, severity := "trigger", cmp.Or(s.Config.Severity, "error")
	if m.Resolve {
		action = "resolve"
	}
	if m.Urgent {
		severity = "critical"
	}

	host := net.JoinHostPort(cmp.Or(s.Config.Host, "events.pagerduty.com"), fmt.Sprint(cmp.Or(s.Config.Port, 443)))
	return post(client, "https://"+host+"/v2/enqueue", map[string]any{
		"routing_key":  s.Config.IntegrationKey,
		"event_action": action,
		"dedup_key":    m.Alert,
		"payload": map[string]any{
			"summary":        clip(m.Title, 1024),
			"severity":       severity,
			"source":         m.Source,
			"custom_details": map[string]string{"text": m.Body},
		},
	})
}

func post(client *http.Client, to string, payload any) error {
	request, err := jsonRequest(http.MethodPost, to, payload)
	if err != nil {
		return err
	}
	return submit(client, request)
}

func jsonRequest(method, to string, payload any) (*http.Request, error) {
	body, err := json.Marshal(payload)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequest(method, to, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	return request, nil
}

func submit(client *http.Client, request *http.Request) error {
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

func (m Message) text() string { return m.Title + "\n" + m.Body }

// withoutMentions puts a word joiner after each @, so that @room and @name alert nobody.
func withoutMentions(text string) string { return strings.ReplaceAll(text, "@", "@\u2060") }

// clip shortens a text to a number of characters.
func clip(text string, most int) string {
	if runes := []rune(text); len(runes) > most {
		return string(runes[:most-3]) + "..."
	}
	return text
}
