package config

import (
	"io/fs"
	"log/slog"
	"net/netip"
	"time"
)

// Admin configures the admin API and its clients.
type Admin struct {
	Listen      netip.AddrPort // the zero value: off
	Socket      string         // path of a Unix socket; "": off
	SocketMode  fs.FileMode    `mapstructure:"socket_mode"`
	SocketGroup string         `mapstructure:"socket_group"` // "": the group of the process
	Anonymous   Anonymous      // as configured, or derived from the other keys
	Tokens      []Token
	TLS         *AdminTLS   // nil: none
	Proxy       *AdminProxy // nil: none
	Limits      Limits
}

// Vouched returns the roles of the callers without a token: client certificates, and the groups of the proxy.
func (a Admin) Vouched() (list []Certified) {
	if a.TLS != nil {
		list = append(list, a.TLS.Clients...)
	}
	if a.Proxy != nil {
		list = append(list, a.Proxy.Groups...)
	}
	return list
}

// Limits apply to each token or certificate with the role edit.
type Limits struct {
	Requests                int // in a minute, on each node
	Zones, Records, Targets int
}

// Anonymous is the role of clients that connect to Admin.Listen and have neither a token nor a certificate.
type Anonymous string

// Values of admin.anonymous.
const (
	AnonymousRead Anonymous = "read"
	AnonymousNone Anonymous = "none"
)

// Token is a bearer token, identified by its hash.
type Token struct {
	Name, Role   string
	Zones, Names []string // of role edit
	SHA256       [32]byte
}

// AdminTLS configures TLS for the admin API, and the accepted client certificates.
type AdminTLS struct {
	Certificate, Key string
	ClientCA         string `mapstructure:"client_ca"` // "": no client certificates
	Clients          []Certified
}

// AdminProxy is a reverse proxy that signs users in, and names them and their groups in headers.
type AdminProxy struct {
	From         []netip.Prefix
	SHA256       [32]byte `mapstructure:"secret_sha256"`
	UserHeader   string   `mapstructure:"user_header"`
	GroupsHeader string   `mapstructure:"groups_header"`
	Separator    string   `mapstructure:"groups_separator"`
	Groups       []Certified
}

// Certified is a name in client certificates or a group of the proxy, and its role.
type Certified struct {
	Name, Role string
	Zones      []string // of role edit
}

// Incidents configures the notifications of incidents.
type Incidents struct {
	Link     string // URL of an incident, with {id} for its ID; "": none
	Webhooks []Webhook
	Exec     []string // program with arguments; empty: none
	OwnZones []string `mapstructure:"own_zones"` // nil: not set

	Heartbeat     string // URL to request every minute, as given or read from HeartbeatFile; "": none
	HeartbeatFile string `mapstructure:"heartbeat_file"`
}

// Webhook is a URL to notify of incidents.
type Webhook struct {
	Name       string // as given, or the host in URL, or the scheme of a messenger
	URL        string // as given, or read from URLFile
	URLFile    string `mapstructure:"url_file"`
	Format     string // generic, slack or teams
	Level      string // lowest level of an effect to send; "": all
	Headers    []string
	SecretFile string `mapstructure:"secret_file"`
	Secret     Secret `mapstructure:"-"` // read from SecretFile; nil: none
}

// State names the directory for data that must survive a restart.
type State struct {
	Directory string // "": keep nothing
}

// Log configures the log.
type Log struct {
	Level   slog.Level
	Format  string // text or json
	Queries LogQueries
}

// LogQueries configures the query log.
type LogQueries struct {
	Sample int    // log one out of this many queries; 0: none
	Most   int    // log at most this many queries per second
	Client string // part of the client's address to log: scope or whole
}

// Dnstap configures the output of queries and responses.
type Dnstap struct {
	To        Destination // the zero value: off
	Queries   bool
	Responses bool
	Sample    int // send one out of this many queries
	Identity  string
	Version   string
	Buffer    int // octets
}

// Destination is the reader of a stream.
type Destination struct {
	Network string // unix, tcp or file; "": none
	Address string // path, or host:port
}

// StatusPage configures the public status page.
type StatusPage struct {
	Listen    netip.AddrPort // the zero value: off
	URL       string         // public URL; ends in a slash
	Title     string
	Upstreams bool // show upstreams by name
	Colos     bool // show colos by name
	Reasons   bool // show the reasons of drains
	Services  []PublicService
}

// PublicService is a steered name that the status page lists.
type PublicService struct {
	Name  string
	Title string // "": the name
}

// Process configures start, stop and hooks of the server process.
type Process struct {
	Grace time.Duration // from SIGTERM to the end of the process
	User  string        // user to change to if the process was started by root; "": none
	Named bool          `mapstructure:"-"` // User was configured, and must exist
	Hooks Hooks
}

// Hooks are programs, with arguments, that run when the node becomes ready, and when it stops being ready; empty: none.
type Hooks struct {
	Ready   []string
	Unready []string
	Timeout time.Duration
}
