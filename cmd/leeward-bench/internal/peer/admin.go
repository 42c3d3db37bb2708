package peer

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// Get requests a path from an admin socket of Leeward, and returns the body.
func Get(ctx context.Context, socket, path string) ([]byte, error) {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}, Timeout: time.Minute}

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://leeward"+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s", path, response.Status)
	}
	return io.ReadAll(response.Body)
}
