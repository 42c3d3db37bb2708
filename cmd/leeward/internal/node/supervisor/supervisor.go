// Package supervisor names the commands that start and stop the server, for messages: those of systemd or, in the
// container image, those of Compose.
package supervisor

import "os"

// IsContainer reports whether this program runs in Leeward's image, whose Dockerfile sets the variable. A sign of the
// engine, such as /.dockerenv, would also match a container that has systemd and the package.
func IsContainer() bool { return os.Getenv("IN_LEEWARD_IMAGE") != "" }

// Commands are command lines for the user.
type Commands struct {
	Start, Stop, Restart, Status string

	Disable string // stops the server, and keeps it from starting with the host
	Join    string // sets up a host whose server does not run yet
}

// Here returns the commands for this host. Messages about other nodes assume the same.
func Here() Commands {
	if IsContainer() {
		return Commands{
			Start:   "docker compose up -d --wait",
			Stop:    "docker compose stop",
			Restart: "docker compose restart",
			Status:  "docker compose ps",
			Disable: "docker compose down",
			Join:    "docker compose run --rm leeward join",
		}
	}
	return Commands{
		Start:   "systemctl start leeward",
		Stop:    "systemctl stop leeward",
		Restart: "systemctl restart leeward",
		Status:  "systemctl status leeward",
		Disable: "systemctl disable --now leeward",
		Join:    "leeward join",
	}
}
