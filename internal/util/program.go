package util

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"
)

// Program is one run of a program that the configuration names. It runs without a shell, for a limited time, and
// without the secrets in the server's environment.
type Program struct {
	Command    []string    // the program and its arguments
	Variables  []string    // NAME=value, in addition to the variables in inherited
	Input      io.WriterTo // written to its standard input; nil: it has none
	ErrorsOnly bool        // return its standard error, but not its standard output
	Timeout    time.Duration
}

// inheritedVariables has the only environment variables that programs get from the server. Others may contain secrets.
var inheritedVariables = []string{"PATH", "HOME", "LANG", "TZ", "USER"}

const (
	maxOutput = 2 << 10     // octets of output that are kept
	maxReason = 500         // octets of output in an error
	grace     = time.Second // how long to wait for the output of a killed program
)

// Run runs the program until it ends, and returns the beginning of its output.
//
//	the program                                error
//	exits with code 0                          none
//	exits with 0 and leaves something running  none, as that is how servers are started
//	exceeds the timeout                        the program was killed, with all that it started
//	exits with another code                    its first line of output, and the exit code
//	cannot be started                          the reason
func (p Program) Run(ctx context.Context) (output string, err error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, p.Command[0], p.Command[1:]...)
	cmd.Env, cmd.WaitDelay = append(environment(), p.Variables...), grace
	killGroup(cmd)
	kept := &firstOctets{}
	if cmd.Stderr = kept; !p.ErrorsOnly {
		cmd.Stdout = kept
	}
	if p.Input != nil {
		reader, writer := io.Pipe()
		written := make(chan struct{})
		go func() {
			_, err := p.Input.WriteTo(writer)
			_ = writer.CloseWithError(err) // always nil
			close(written)
		}()
		cmd.Stdin = reader
		defer func() {
			_ = reader.Close() // a program may exit before it has read everything
			<-written
		}()
	}
	err = cmd.Run()
	reapGroup(cmd)

	output = kept.text()
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		return output, nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return output, fmt.Errorf("killed after %s", p.Timeout)
	case output != "":
		reason, _, _ := strings.Cut(output, "\n")
		reason = strings.ToValidUTF8(reason[:min(len(reason), maxReason)], "?")
		return output, fmt.Errorf("%s (%w)", strings.TrimSpace(reason), err)
	}
	return output, err
}

func environment() (list []string) {
	for _, name := range inheritedVariables {
		if value, ok := os.LookupEnv(name); ok {
			list = append(list, name+"="+value)
		}
	}
	return list
}

// firstOctets keeps the first octets that are written to it, and drops the rest.
type firstOctets struct{ octets []byte }

func (b *firstOctets) Write(p []byte) (int, error) {
	b.octets = append(b.octets, p[:min(len(p), maxOutput-len(b.octets))]...)
	return len(p), nil
}

func (b *firstOctets) text() string {
	return strings.ToValidUTF8(strings.TrimSpace(string(b.octets)), "?")
}
