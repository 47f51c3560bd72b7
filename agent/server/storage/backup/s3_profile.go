package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const maxProfileFile = 1 << 20 // bytes

var errNoProfile = errors.New("no AWS profile has keys")

// profile holds the settings in one section of an AWS credentials or configuration file, by their lowercase names.
type profile map[string]string

func (p profile) keys(origin string) keys {
	return keys{id: p["aws_access_key_id"], secret: p["aws_secret_access_key"], token: p["aws_session_token"],
		origin: origin}
}

func profileName() string { return cmp.Or(os.Getenv("AWS_PROFILE"), "default") }

// readProfiles reads lines of the form NAME=VALUE. Lines outside of a section belong to the profile "default", so an
// environment file works too. The parser in minio-go can't read those, and its errors quote the file's contents.
func readProfiles(path string) (map[string]profile, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := readAtMost(f, maxProfileFile)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", path, err)
	}
	profiles, section := map[string]profile{}, "default"
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if header, ok := strings.CutPrefix(line, "["); ok {
			header, _, _ = strings.Cut(header, "]")
			section = strings.TrimSpace(strings.TrimPrefix(header, "profile "))
			continue
		}
		name, value, ok := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		comment := strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";")
		if !ok || comment {
			continue
		}
		name = strings.ToLower(strings.TrimSpace(name))
		if profiles[section] == nil {
			profiles[section] = profile{}
		}
		isKey := slices.Contains([]string{"aws_access_key_id", "aws_secret_access_key", "aws_session_token"}, name)
		if isKey && profiles[section][name] != "" {
			return nil, fmt.Errorf("%s sets %s twice: keep only one set of keys in each profile", path,
				strings.ToUpper(name))
		}
		profiles[section][name] = strings.Trim(strings.TrimSpace(value), `"'`)
	}
	return profiles, nil
}

// sharedProfileKeys returns the keys of the profile that the aws command would use. It returns errNoProfile if
// AWS_PROFILE isn't set and the default profile says nothing about keys.
func sharedProfileKeys(cc *credentials.CredContext) (keys, error) {
	name, files := profileName(), sharedFiles()
	settings, lastFile := profile{}, ""
	for _, path := range files {
		profiles, err := readProfiles(path)
		// The sandbox of a server hides home directories.
		hidden := errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)
		if err != nil && !hidden {
			return keys{}, fmt.Errorf("AWS profile %q: %v", name, err)
		}
		if p := profiles[name]; p != nil {
			maps.Copy(settings, p)
			lastFile = path
		}
	}
	origin := fmt.Sprintf("of the AWS profile %q", name)
	k := settings.keys(origin)
	switch {
	case settings["role_arn"] != "":
		return keys{}, fmt.Errorf("AWS profile %q has role_arn, which Cube doesn't support: use credential_process, or set access_key_id", name)
	case k.complete():
		return k, nil
	case settings["credential_process"] != "" || settings["sso_role_name"] != "":
		v, err := (&credentials.FileAWSCredentials{Filename: lastFile, Profile: name}).RetrieveWithCredContext(cc)
		k = keysFrom(v, origin)
		if err != nil || !k.complete() { // The error can quote the file or the keys.
			return keys{}, fmt.Errorf("cannot get the keys %s in %s: run 'aws sts get-caller-identity --profile %s' as the agent's user to see why", origin, lastFile, name)
		}
		return k, nil
	case os.Getenv("AWS_PROFILE") != "" || k.id != "" || k.secret != "":
		return keys{}, fmt.Errorf("AWS profile %q must set aws_access_key_id and aws_secret_access_key in %s", name,
			files[1])
	}
	return keys{}, errNoProfile
}

// sharedFiles returns the paths of the AWS configuration file and of the credentials file, which overrides it.
func sharedFiles() [2]string {
	home := cmp.Or(os.Getenv("HOME"), "/")
	return [2]string{
		cmp.Or(os.Getenv("AWS_CONFIG_FILE"), filepath.Join(home, ".aws", "config")),
		cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(home, ".aws", "credentials")),
	}
}
