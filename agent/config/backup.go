package config

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"cube/agent/server/backup"
)

const (
	defaultBackupInterval = time.Hour
	defaultBackupsKept    = 48   // two days, which gives an operator time to notice a mistake
	maxBackupsKept        = 1000 // Listing backups requires one request per backup.
)

// backupFile is the HCL form of backup.Target.
type backupFile struct {
	To              string  `hcl:"to"`
	Every           *string `hcl:"every"`
	Keep            *int    `hcl:"keep"`
	CredentialsFile string  `hcl:"credentials_file,optional"`
	Region          string  `hcl:"region,optional"`
	CAFile          string  `hcl:"ca_file,optional"`
}

func (f *serverFile) applyBackups(c *Server) error {
	if f == nil {
		return nil
	}
	for _, block := range f.Backups {
		t, err := block.target()
		if err != nil {
			return fmt.Errorf("server.backup: %w", err)
		}
		// Two blocks with the same store would delete each other's backups.
		if slices.ContainsFunc(c.Backups, func(o backup.Target) bool { return path.Clean(o.To) == path.Clean(t.To) }) {
			return fmt.Errorf("server.backup: duplicate destination %s: each block must have a unique path", t.To)
		}
		c.Backups = append(c.Backups, t)
	}
	return nil
}

func (f *backupFile) target() (t backup.Target, err error) {
	t = backup.Target{To: f.To, Every: defaultBackupInterval, Keep: defaultBackupsKept}
	if f.Every != nil {
		if t.Every, err = time.ParseDuration(*f.Every); err != nil || t.Every < time.Minute {
			return t, fmt.Errorf(`"every" must be a duration of at least 1m, such as 1h or 24h, got %.40q`, *f.Every)
		}
	}
	if set(&t.Keep, f.Keep); t.Keep < 1 || t.Keep > maxBackupsKept {
		return t, fmt.Errorf(`"keep" must be between 1 and %d, got %d`, maxBackupsKept, t.Keep)
	}
	switch {
	case f.To != printable(f.To):
		err = errors.New(`"to" must contain only printable characters`)
	case strings.HasPrefix(f.To, "s3://"):
		t.Store, err = f.s3()
	case !strings.HasPrefix(f.To, "/") && !strings.HasPrefix(f.To, "./"):
		err = errors.New(`"to" must be a path starting with / or ./, or a URL such as s3://HOST/BUCKET`)
	case f.CredentialsFile+f.Region+f.CAFile != "":
		err = errors.New("credentials_file, region and ca_file cannot be used with a directory")
	default:
		t.Store = backup.NewDirectory(f.To)
	}
	return t, err
}

func (f *backupFile) s3() (_ backup.Store, err error) {
	c := backup.S3Config{Address: f.To, Region: f.Region, CredentialsFile: f.CredentialsFile}
	if !regexp.MustCompile(`^[\w.-]*$`).MatchString(f.Region) {
		return nil, fmt.Errorf("region must be a name such as eu-west-1, got %.40q", f.Region)
	}
	if f.CAFile != "" {
		if c.Roots, err = readCAFile(f.CAFile); err != nil {
			return nil, err
		}
	}
	return backup.NewS3(c)
}
