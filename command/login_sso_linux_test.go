package command

import (
	"context"
	"net"
	"net/http"
	"os"
	"strconv"
	"testing"
)

func TestOnlyItsUserFinishesALogin(t *testing.T) {
	for user, want := range map[int]bool{os.Geteuid(): true, os.Geteuid() + 1: false} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		link := "http://" + l.Addr().String() + "/sso/work?state=known"
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			response, err := http.Get(link)
			if err == nil {
				response.Body.Close()
			}
			if err != nil || response.StatusCode != http.StatusOK {
				cancel()
			}
		}()
		got, err := awaitCallback(ctx, l, "known", []string{strconv.Itoa(user)})
		cancel()
		if (got == link) != want {
			t.Errorf("the login of user %d got %q, %v", user, got, err)
		}
	}
}
