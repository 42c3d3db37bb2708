package admin

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/state"
	"leeward/internal/util"
)

// A session lets a browser use a token without keeping it. It has two secrets, and each is useless alone:
//
//	secret    is kept from                   but reaches
//	cookie    scripts                        the servers on all ports of the host, such as others on 127.0.0.1
//	key       other ports, and other sites   the scripts of the console, which send it in a header
const (
	sessionPath     = "/v1/session"
	sessionHeader   = "X-Leeward-Session"
	sessionCookie   = "leeward_session_"
	sessionLifetime = 30 * 24 * time.Hour
	maxSessions     = 10 // of one token; another ends the oldest
)

// sessionRoutes returns the requests with which a browser stays signed in.
func sessionRoutes(guard *Guard) []Route {
	return []Route{{
		Method: "POST", Pattern: sessionPath, Role: RoleRead, Scoped: true,
		Summary: "Stay signed in with the token of this request, in a browser",
		Reply:   api.Session{},
		Handle: func(w http.ResponseWriter, r *http.Request, who Caller) {
			session, err := guard.sessions.begin(w, r, who, guard.clock())
			Reply(w, session, err)
		},
	}, {
		Method: "DELETE", Pattern: sessionPath, Role: RoleRead, Scoped: true,
		Summary: "End the session of this request",
		Reply:   struct{}{},
		Handle: func(w http.ResponseWriter, r *http.Request, _ Caller) {
			Reply(w, struct{}{}, guard.sessions.end(w, r, guard.clock()))
		},
	}}
}

// sessions has the sessions of this node.
type sessions struct {
	dir state.Directory
	log *slog.Logger

	loading sync.Once // at the first use, when a process that hands over has written its last ones
	writing sync.Mutex
	list    atomic.Pointer[[]state.Session] // oldest first
}

func (s *sessions) all() []state.Session {
	s.loading.Do(func() {
		list, err := s.dir.Sessions()
		if err != nil {
			s.log.Warn("cannot read the sessions: users must sign in again", "error", err)
		}
		list = util.Filter(list, func(one state.Session) bool { return len(one.Token) == sha256.Size })
		s.list.Store(&list)
	})
	return *s.list.Load()
}

// find returns the session that has the key and one of the cookies of a request.
func (s *sessions) find(r *http.Request, now time.Time) (state.Session, bool) {
	ids := map[string]bool{}
	for _, c := range r.Cookies() {
		if strings.HasPrefix(c.Name, sessionCookie) {
			ids[string(sessionID(r.Header.Get(sessionHeader), c.Value))] = true
		}
	}

	for _, one := range s.all() {
		if ids[string(one.ID)] && now.Before(one.Until) {
			return one, true
		}
	}
	return state.Session{}, false
}

// begin starts a session, and sets its cookie. It needs the token itself, so that no session can prolong itself.
func (s *sessions) begin(w http.ResponseWriter, r *http.Request, who Caller, now time.Time) (api.Session, error) {
	if token, _ := tokenOf(r); token == "" || who.Way == BySocket {
		return api.Session{}, &api.Refusal{Reason: "only a request with a token can stay signed in"}
	}

	key, secret := rand.Text(), rand.Text()
	until := now.Add(sessionLifetime).UTC().Truncate(time.Second)
	added := state.Session{ID: sessionID(key, secret), Token: who.token.SHA256[:], Until: until}
	sameToken := func(one state.Session) bool { return bytes.Equal(one.Token, added.Token) }
	err := s.change(r, now, func(list []state.Session) []state.Session {
		if util.Count(list, sameToken) >= maxSessions {
			oldest := slices.IndexFunc(list, sameToken)
			list = slices.Delete(list, oldest, oldest+1)
		}
		return append(list, added)
	})
	if err == nil {
		setSessionCookie(w, r, secret, int(sessionLifetime.Seconds()))
	}
	return api.Session{Key: key, Until: until}, err
}

// end ends the session of a request, if it has one.
func (s *sessions) end(w http.ResponseWriter, r *http.Request, now time.Time) error {
	if _, found := s.find(r, now); !found {
		return nil
	}

	err := s.change(r, now, slices.Clip)
	if err == nil {
		setSessionCookie(w, r, "", -1)
	}
	return err
}

// change removes the request's session and all expired ones. It then edits and stores the rest.
func (s *sessions) change(r *http.Request, now time.Time, edit func([]state.Session) []state.Session) error {
	s.writing.Lock()
	defer s.writing.Unlock()

	own, _ := s.find(r, now)
	stays := func(one state.Session) bool { return now.Before(one.Until) && !bytes.Equal(one.ID, own.ID) }
	list := edit(util.Filter(s.all(), stays))
	if err := s.dir.KeepSessions(list); err != nil { // customers must not see its path
		s.log.Error("cannot save the sessions", "error", err)
		return &api.Refusal{Reason: "the node cannot save its sessions: see its log", Later: true}
	}
	s.list.Store(&list)
	return nil
}

func sessionID(key, secret string) []byte {
	sum := sha256.Sum256([]byte(key + " " + secret))
	return sum[:]
}

// setSessionCookie sets a cookie whose name depends on the port, so that tunnels to several nodes each keep their own.
// Behind a proxy, only the header Origin tells the port and the scheme.
func setSessionCookie(w http.ResponseWriter, r *http.Request, secret string, seconds int) {
	origin := r.Header.Get("Origin")
	place := sha256.Sum256([]byte(origin + " " + r.Host))
	http.SetCookie(w, &http.Cookie{
		Name: fmt.Sprintf("%s%x", sessionCookie, place[:4]), Value: secret, Path: "/", MaxAge: seconds,
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: r.TLS != nil || strings.HasPrefix(origin, "https:"),
	})
}
