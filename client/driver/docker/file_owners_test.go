package docker

import (
	"fmt"
	"testing"
)

func TestResolveOwner(t *testing.T) {
	a := accounts{
		passwd: "root:x:0:0::/root:/bin/sh\nbroken\npostgres:x:999:998::/var/lib/postgresql:/bin/sh\nodd:x:-1:0\n",
		group:  "postgres:x:998:\nssl-cert:x:101:postgres",
	}
	for owner, want := range map[string]string{
		"postgres":          "999:998",
		"999":               "999:998",
		"postgres:ssl-cert": "999:101",
		"root:7":            "0:7",
		"1234":              "1234:0",
		"mysql":             `the image has no user "mysql"`,
		"odd":               `the image has no user "odd"`,
		"999:mysql":         `the image has no group "mysql"`,
	} {
		uid, gid, err := a.resolve(owner)
		got := fmt.Sprintf("%d:%d", uid, gid)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: %s, want %s", owner, got, want)
		}
	}
}
