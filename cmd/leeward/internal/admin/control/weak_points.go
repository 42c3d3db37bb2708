package control

import "leeward/cmd/leeward/internal/api"

// WeakPoints returns the single failures that would hurt.
func (c *Control) WeakPoints() (api.WeakPoints, error) {
	return api.WeakPoints{WeakPoints: []api.WeakPoint{}}, nil
}
