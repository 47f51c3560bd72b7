package convert

import (
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"cube/api"
	"cube/jobspec"
)

// initJob converts the project's Dockerfile as 'cube task init' does, and parses the result.
func initJob(t *testing.T, name, namespace string, files map[string]string) *api.Job {
	t.Helper()
	o := Options{FileName: "Dockerfile", Name: name, ReadFile: func(path string) (string, error) {
		if text, ok := files[path]; ok {
			return text, nil
		}
		return "", fs.ErrNotExist
	}}
	bases := map[string]Image{"nginx": {Ports: []string{"443/tcp", "80/tcp"}, Volumes: []string{"/data"}}}
	result, err := Dockerfile([]byte(files["Dockerfile"]), o, func(image string) Image { return bases[image] })
	if err != nil {
		t.Fatal(err)
	}
	file, err := jobspec.ParseSubmission(api.Submission{Source: string(result.HCL), Namespace: namespace, Files: files})
	if err != nil {
		t.Fatalf("%v\n%s", err, result.HCL)
	}
	return file.Jobs[0]
}

func TestDockerfilePort(t *testing.T) {
	for text, want := range map[string]int{
		"FROM a": 8080,
		"from a\r\nexpose 53/udp \\\r\n# why\r\n\r\n 81/tcp":      81,
		"FROM a\nEXPOSE 9090 3000 22":                             3000,
		"FROM a\nEXPOSE 81\nFROM nginx":                           80,
		"FROM nginx\nEXPOSE 81":                                   81,
		"FROM a AS Base\nEXPOSE 81\nFROM b\nEXPOSE 82\nFROM base": 81,
		"ARG B=nginx\nFROM --platform=$P ${B}":                    80,
		"ARG P=81\nFROM a\nARG P\nENV A=\"b c\" Q=$P\nEXPOSE $Q":  81,
		"FROM a\nEXPOSE ${P:-81}":                                 81,
		"FROM a\nENV PORT 81":                                     81,
		"FROM nginx\nRUN <<EOF\n\nfrom os import x\nEOF":          80,
		"FROM a\nCMD [\"gunicorn\", \"-b\", \"0.0.0.0:81\"]":      81,
		"FROM a\nCMD migrate db:5432 && serve --port 81":          81,
		"FROM a\nCMD serve -b :$PORT":                             8080,
		"FROM a\nCMD flask run":                                   5000,
	} {
		task := initJob(t, "shop", "", map[string]string{"Dockerfile": text}).Tasks[0]
		if task.Ports[0].To != want || task.Env["PORT"] != strconv.Itoa(want) {
			t.Errorf("%q: got %+v and %v, want port %d", text, task.Ports, task.Env, want)
		}
	}
}

func TestDockerfileHosts(t *testing.T) {
	files := map[string]string{"Dockerfile": "FROM a"}
	for dir, name := range map[string]string{"My Shop_2.0": "my-shop-2-0", "商店": "app", "ns": "app", "42": "42",
		strings.Repeat("x", 99): strings.Repeat("x", 63)} {
		for namespace, want := range map[string]string{"": "public-ip", "staging": "staging." + name + ".localhost"} {
			if host := initJob(t, dir, namespace, files).Tasks[0].Routes[0].Host; host != want {
				t.Errorf("%q in namespace %q has the host %q", dir, namespace, host)
			}
		}
	}
}

func TestDockerfileOfDjango(t *testing.T) {
	j := initJob(t, "shop", "", map[string]string{
		"Dockerfile": `FROM nginx
			RUN --mount=type=secret,id=pip-token --mount=type=ssh pip install
			VOLUME ["/app/data", "/tmp", "/data/"]
			HEALTHCHECK --interval=5s CMD curl localhost:${PORT}`,
		".env":             "KEY=hush",
		"manage.py":        `os.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")`,
		"shop/settings.py": `ALLOWED_HOSTS = os.environ["SHOP_HOSTS"].split(" ")`,
	})
	task, build := j.Tasks[0], j.Builds()[0]
	if task.Env["KEY"] != "hush" || task.Env["SHOP_HOSTS"] != "* localhost" || len(task.Volumes) != 2 ||
		len(task.Checks) != 2 || !build.SSH || build.Secrets[0].Env != "pip_token" ||
		strings.Contains(j.Source.HCL, "hush") || len(task.Undeclared([]string{"/app/data", "/tmp", "/data"})) > 0 {
		t.Errorf("got %+v from\n%s", task, j.Source.HCL)
	}
}

func TestDockerfileOffersFailover(t *testing.T) {
	const offer = "# failover {}"
	for name, c := range map[string]struct {
		files   map[string]string
		hasData bool
	}{
		"no data":    {map[string]string{"Dockerfile": "FROM a\nVOLUME /tmp"}, false},
		"a volume":   {map[string]string{"Dockerfile": "FROM a\nVOLUME /data"}, true},
		"a database": {map[string]string{"Dockerfile": "FROM a", "requirements.txt": "psycopg"}, true},
	} {
		j := initJob(t, "shop", "", c.files)
		if j.FailsOver() || strings.Contains(j.Source.HCL, offer) != c.hasData {
			t.Errorf("%s: got\n%s", name, j.Source.HCL)
		}
		accepted := strings.Replace(j.Source.HCL, offer, "failover {}", 1)
		file, err := jobspec.ParseSubmission(api.Submission{Source: accepted})
		if err != nil || file.Jobs[0].FailsOver() != c.hasData {
			t.Errorf("%s: got %v from\n%s", name, err, accepted)
		}
	}
}

func TestDockerfileArguments(t *testing.T) {
	const dockerfile = `ARG VITE_GLOBAL
		FROM a AS pages
		ARG VITE_API TOKEN=none UNSET
		FROM b
		ARG PORT=81 a.b
		EXPOSE $PORT`
	const env = "VITE_API=hush1\nTOKEN=hush2\nPORT=82\nVITE_GLOBAL=\nNEXT_PUBLIC_X=hush3\nKEY=hush4\na.b=hush5"
	o := Options{FileName: "Dockerfile", ReadFile: func(path string) (string, error) {
		if path != ".env" {
			return "", fs.ErrNotExist
		}
		return env, nil
	}}
	result, err := Dockerfile([]byte(dockerfile), o, func(string) Image { return Image{} })
	if err != nil {
		t.Fatal(err)
	}
	said := fmt.Sprint(result.Findings)
	for text, want := range map[string]bool{
		"'ARG NEXT_PUBLIC_X'": true, "'ARG VITE_GLOBAL'": true, "ARG a.b: not": true,
		"ARG PORT, ARG TOKEN: the value in .env replaces": true, "VITE_API": false, "KEY": false, "hush": false,
	} {
		if strings.Contains(said, text) != want {
			t.Errorf("%q in the findings: want %v, got %s", text, want, said)
		}
	}
	for namespace, address := range map[string]string{"default": "hush1", "staging": "other"} {
		file, err := jobspec.ParseSubmission(api.Submission{Source: string(result.HCL), Namespace: namespace,
			Files: map[string]string{".env": env, ".env.staging": "VITE_API=other"}})
		if err != nil {
			t.Fatalf("%v\n%s", err, result.HCL)
		}
		j := file.Jobs[0]
		args := j.Builds()[0].SensitiveArgs
		want := map[string]string{"args.VITE_API": address, "args.TOKEN": "hush2", "args.PORT": "82",
			"args.VITE_GLOBAL": "", "args.NEXT_PUBLIC_X": "hush3"}
		if !maps.Equal(args, want) || j.Tasks[0].Ports[0].To != 82 || strings.Contains(j.Source.HCL, "hush") {
			t.Errorf("in %s, the build gets %v from\n%s", namespace, map[string]string(args), result.HCL)
		}
	}
}

func TestCopiedPaths(t *testing.T) {
	got := CopiedPaths(`FROM a
		copy --chown=1 ./a \
			/b/ to
		ADD ["c d", "to"]
		COPY --from=other e to
		RUN --mount=type=bind,source=f,target=to --mount=from=other,src=g,target=to true`)
	if want := []string{"a", "b", "c d", "f"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
