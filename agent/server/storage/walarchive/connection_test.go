package walarchive

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"cube/api"
	"cube/api/attach"
)

// impostor is an instance that sends messages, whatever it is asked.
func impostor(messages ...pgproto3.BackendMessage) Instance {
	return func(ctx context.Context, r api.ExecRequest) (io.ReadWriteCloser, error) {
		near, far := net.Pipe()
		go attach.Serve(ctx, far, func(ctx context.Context, c *attach.Command) (int, error) {
			if r.Port == 0 {
				return 127, nil
			}
			server := pgproto3.NewBackend(c.Stdin, c.Stdout)
			_, err := server.ReceiveStartupMessage()
			for i := 0; i < len(messages) && err == nil; i++ {
				server.Send(messages[i])
				err = server.Flush()
			}
			return 0, err
		})
		return near, nil
	}
}

func TestImpostors(t *testing.T) {
	flood := []pgproto3.BackendMessage{&pgproto3.AuthenticationOk{}}
	for i := range 1000 {
		flood = append(flood, &pgproto3.ParameterStatus{Name: fmt.Sprint(i), Value: "remember me"})
	}
	for want, instance := range map[string]Instance{
		"no PostgreSQL answers":  impostor(),
		"the answer is too long": impostor(flood...),
		"too long to hash": impostor(&pgproto3.AuthenticationSASL{AuthMechanisms: []string{"SCRAM-SHA-256"}},
			&pgproto3.AuthenticationSASLContinue{Data: []byte("r=x,s=eA==,i=10000000")}),
		"PostgreSQL says": impostor(&pgproto3.ErrorResponse{Code: "XX000", Message: strings.Repeat("\x1b[2J", 500)}),
	} {
		_, err := Connect(t.Context(), Config{Instance: instance})
		if got := fmt.Sprint(err); !strings.Contains(got, want) || len(got) > 300 || strings.Contains(got, "\x1b") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
