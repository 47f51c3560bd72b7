package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// clearAWSEnvironment hides the keys, profiles and roles of the machine that runs the test.
func clearAWSEnvironment(t *testing.T) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", t.TempDir())
}

// fakeAWS is an empty store, together with the services that issue keys. Each service has its own key ID.
type fakeAWS struct {
	lifetime time.Duration // of the issued keys
	issued   atomic.Int32
	signedBy atomic.Value // the key ID and the session token of the store's last request
}

func (f *fakeAWS) serve(w http.ResponseWriter, r *http.Request) {
	const (
		roles = "/latest/meta-data/iam/security-credentials/"
		json  = `{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": "s", "Token": "token", "Expiration": %q}`
		sts   = `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
			<AssumeRoleWithWebIdentityResult><Credentials>
				<AccessKeyId>%s</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
				<SessionToken>token</SessionToken><Expiration>%s</Expiration>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`
	)
	issue := func(format, id string) {
		f.issued.Add(1)
		fmt.Fprintf(w, format, id, time.Now().Add(f.lifetime).UTC().Format(time.RFC3339))
	}
	imdsV2 := r.Host == "169.254.169.254" && r.Header.Get("X-Aws-Ec2-Metadata-Token") == "session"
	switch {
	case r.Host == "store.test":
		_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		id, _, _ := strings.Cut(credential, "/")
		f.signedBy.Store(strings.TrimSpace(id + " " + r.Header.Get("X-Amz-Security-Token")))
		io.WriteString(w, emptyListing)
	case r.Host+r.URL.Path == "169.254.169.254/latest/api/token":
		io.WriteString(w, "session")
	case imdsV2 && r.URL.Path == roles:
		io.WriteString(w, "backup")
	case imdsV2 && r.URL.Path == roles+"backup":
		issue(json, "ec2")
	case r.Host+r.URL.Path == "169.254.170.2/task":
		issue(json, "ecs")
	case r.Host == "sts.amazonaws.com" && r.FormValue("WebIdentityToken") == "jwt" && r.FormValue("RoleArn") == "arn":
		issue(sts, "web")
	case r.Host == "sts.amazonaws.com":
		refuse(w, 400, "InvalidIdentityToken", r.FormValue("WebIdentityToken"))
	default:
		http.NotFound(w, r)
	}
}

func (f *fakeAWS) wantSigner(t *testing.T, s Store, want string) {
	t.Helper()
	if _, err := s.List(t.Context()); err != nil || f.signedBy.Load() != want {
		t.Errorf("signed by %q, want %q (%v)", f.signedBy.Load(), want, err)
	}
}

const twoProfiles = `
[default]
aws_access_key_id = first
aws_secret_access_key = hunter2
# aws_access_key_id = old
[other]
aws_access_key_id = second
aws_secret_access_key = hunter2
`

func TestKeySources(t *testing.T) {
	type env map[string]string
	const (
		credentials = "AWS_SHARED_CREDENTIALS_FILE"
		config      = "AWS_CONFIG_FILE"
		identity    = "AWS_WEB_IDENTITY_TOKEN_FILE"
	)
	profiles := writeTemp(t, twoProfiles)
	process := "[default]\ncredential_process = /bin/cat " +
		writeTemp(t, `{"Version": 1, "AccessKeyId": "process", "SecretAccessKey": "s"}`)
	for name, c := range map[string]struct {
		env           env
		signer, fails string
	}{
		"EC2":          {signer: "ec2 token"},
		"ECS":          {env: env{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/task"}, signer: "ecs token"},
		"web identity": {env: env{identity: writeTemp(t, "jwt"), "AWS_ROLE_ARN": "arn"}, signer: "web token"},
		"environment": {env: env{"AWS_ACCESS_KEY_ID": "env", "AWS_SECRET_ACCESS_KEY": "s", credentials: profiles},
			signer: "env"},
		"default profile":      {env: env{credentials: profiles}, signer: "first"},
		"named profile":        {env: env{credentials: profiles, "AWS_PROFILE": "other"}, signer: "second"},
		"profile without keys": {env: env{config: writeTemp(t, "[default]\nregion = x")}, signer: "ec2 token"},
		"credential_process":   {env: env{config: writeTemp(t, process)}, signer: "process"},

		"half of the keys": {env: env{"AWS_SECRET_ACCESS_KEY": "hunter2"}, fails: "must set both"},
		"unknown profile":  {env: env{credentials: profiles, "AWS_PROFILE": "typo"}, fails: `profile "typo" must set`},
		"role_arn": {env: env{credentials: profiles, config: writeTemp(t, "[default]\nrole_arn = arn")},
			fails: "has role_arn"},
		"damaged profile": {env: env{config: writeTemp(t, process+"\nhunter2\n")}, fails: "cannot get the keys of"},
		"refused identity": {env: env{identity: writeTemp(t, "hunter2")},
			fails: "the web identity's role (InvalidIdentityToken): check AWS_WEB_IDENTITY_TOKEN_FILE"},
		"missing identity": {env: env{identity: "/none"}, fails: "no such file"},
		"no task role": {env: env{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/hunter2"},
			fails: "the container's role (404 Not Found)"},
		"no instance role": {env: env{"AWS_EC2_METADATA_SERVICE_ENDPOINT": "http://metadata.test/"},
			fails: "the EC2 instance's role (404 Not Found): set access_key_id"},
		"metadata disabled": {env: env{"AWS_EC2_METADATA_DISABLED": "true"}, fails: "found no keys"},
	} {
		t.Run(name, func(t *testing.T) {
			clearAWSEnvironment(t)
			for variable, value := range c.env {
				t.Setenv(variable, value)
			}
			aws := &fakeAWS{lifetime: time.Hour}
			s := loopbackS3(t, S3Config{Address: testAddress}, aws.serve)
			if c.fails == "" {
				aws.wantSigner(t, s, c.signer)
				return
			}
			_, err := s.List(t.Context())
			wantErrorWithoutSecrets(t, err, c.fails)
			if errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%v looks like a missing backup", err)
			}
		})
	}
}

func TestRoleKeysAreReusedUntilTheyExpireSoon(t *testing.T) {
	clearAWSEnvironment(t)
	for lifetime, want := range map[time.Duration]int32{time.Hour: 1, keysReuse / 2: 2} {
		aws := &fakeAWS{lifetime: lifetime}
		s := loopbackS3(t, S3Config{Address: testAddress}, aws.serve)
		aws.wantSigner(t, s, "ec2 token")
		aws.wantSigner(t, s, "ec2 token")
		if got := aws.issued.Load(); got != want {
			t.Errorf("keys that last %s were issued %d times, want %d", lifetime, got, want)
		}
	}
}

func TestHangingMetadataService(t *testing.T) {
	clearAWSEnvironment(t)
	ctx, cancel := context.WithCancel(t.Context())
	_, err := loopbackS3(t, S3Config{Address: testAddress}, func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	}).List(ctx)
	wantError(t, err, "canceled")
}

func TestGivenKeysNeverFallBackToTheEnvironment(t *testing.T) {
	clearAWSEnvironment(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "ignored")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "ignored")
	aws := &fakeAWS{}
	aws.wantSigner(t, loopbackS3(t, withKeys(testAddress), aws.serve), "id")
	_, err := newS3(S3Config{Address: testAddress, KeyID: "id"}).List(t.Context())
	wantError(t, err, "lost in a restore")
}
