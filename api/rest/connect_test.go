package rest

import (
	"os"
	"strings"
	"testing"

	"cube/api"
)

func TestConnectRefusesBadInput(t *testing.T) {
	token := os.Getenv("CUBE_TOKEN")
	for _, c := range []struct{ address, token, want string }{
		{"h", "", "cube token create"},
		{"h", token[:len(token)-1], "copy the entire token"},
		{"h,h:0", token, `address "h:0"`},
		{"h,", token, "address must be"},
		{token, "h", "got a token"},
		{"unix:///s", token, "only sent over TLS"},
	} {
		_, err := Connect(c.address, c.token)
		if api.CodeOf(err) != api.CodeInvalid || !strings.Contains(err.Error(), c.want) ||
			strings.Contains(err.Error(), token[:30]) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestLocalSocketAndNamespace(t *testing.T) {
	t.Setenv("CUBE_TOKEN", "")
	t.Setenv("CUBE_NAMESPACE", "shop")
	c := must(FromEnvironment())
	job := script("named", "exec sleep 600")
	if got := submit(t, c, job).Name; got != "shop:named" || c.Name("named") != got || c.Name("a:b") != "a:b" {
		t.Errorf("the job is %s, and Name says %s", got, c.Name("named"))
	}
	job.Name = "default:named"
	if got := submit(t, c, status(t, c, submit(t, c, job).Name).Job).Name; got != "named" {
		t.Errorf("a job that was sent back has moved to %s", got)
	}
}
