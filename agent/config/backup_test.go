package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestInvalidBackupBlock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "agent.hcl")
	const keys = `; credentials_file = "/keys"`
	for body, want := range map[string]string{
		`to = "s3.example.com/backups"`:          `"to" must be a path starting with /`,
		`to = "http://s3.example.com/b"` + keys:  `"to" must be a path starting with /`,
		`to = "/b"; every = "10s"`:               `"every" must be a duration of at least 1m`,
		`to = "/b"; keep = 0`:                    `"keep" must be between 1 and 1000`,
		`to = "/b"` + keys:                       "credentials_file, region and ca_file cannot be used",
		`to = "/b"; }; backup {; to = "/b/"`:     "duplicate destination /b/",
		`to = "s3://host/b"`:                     `"to" has an invalid bucket: bucket name cannot be shorter`,
		`to = "s3://bucket"` + keys:              `"to" must have the form s3://HOST/BUCKET/FOLDER`,
		`to = "s3://id:hunter2@host/b"` + keys:   `"to" must not contain credentials`,
		`to = "s3://h/b"; region = "a/b"` + keys: "region must be a name",

		`to = "s3://h/b"; ca_file = "/dev/null"` + keys: "ca_file: /dev/null contains no PEM certificates",
	} {
		text := strings.ReplaceAll("server {; backup {; "+body+"; }; }", "; ", "\n")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		err := new(Config).LoadConfig(path)
		if err == nil || !strings.Contains(err.Error(), "server.backup: "+want) ||
			strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", body, err, want)
		}
	}
}
