package command

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"text/template"

	"cube/api"
)

// readFlags holds the flags shared by commands that display data.
type readFlags struct {
	json     bool
	template string
	verbose  bool
	stale    bool

	parsed *template.Template
}

func (r *readFlags) declare(f *flag.FlagSet) {
	r.declareData(f)
	f.BoolVar(&r.verbose, "verbose", false, "Show full IDs and exact times.")
	f.BoolVar(&r.stale, "stale", false, "Allow any server to answer, not just the leader. The data may be out of date.")
}

// declareData declares -json and -t.
func (r *readFlags) declareData(f *flag.FlagSet) {
	f.BoolVar(&r.json, "json", false, "Print the API response as JSON.")
	f.StringVar(&r.template, "t", "",
		"Format the response with a Go `template`: '{{range .}}{{.Name}} {{end}}'.")
}

// check rejects conflicting flags and parses the template.
func (r *readFlags) check() error {
	if r.json && r.template != "" {
		return errors.New("-json cannot be combined with -t")
	}
	if r.template == "" {
		return nil
	}
	t, err := template.New("-t").Funcs(template.FuncMap{"json": toJSON, "join": strings.Join}).Parse(r.template)
	if err != nil {
		return failed(err, "parsing the -t template")
	}
	r.parsed = t
	return nil
}

func toJSON(v any) (string, error) { return writeJSON(v, "") }

// writeJSON encodes v as JSON with HTML escaping disabled.
func writeJSON(v any, indent string) (string, error) {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	err := e.Encode(v)
	return printableJSON(strings.TrimSuffix(b.String(), "\n")), err
}

// emit prints v if -json or -t is set. Otherwise it returns false, and the caller prints human-readable output.
func (r *readFlags) emit(s *session, v any) (done bool, err error) {
	switch {
	case r.json:
		b, err := writeJSON(v, "    ")
		if err != nil {
			return true, failed(err, "writing JSON")
		}
		fmt.Fprintf(s.Stdout, "%s\n", b)
		return true, nil
	case r.parsed != nil:
		var b strings.Builder
		if err := r.parsed.Execute(&b, v); err != nil {
			return true, failed(err, "executing the -t template")
		}
		text := strings.TrimSuffix(b.String(), "\n")
		if s.isTerminal() { // Colors and carriage returns pass guardTerminals, but can hide text.
			text = strings.NewReplacer("\x1b", `\x1b`, "\r", `\r`).Replace(text)
		}
		fmt.Fprintln(s.Stdout, text)
		return true, nil
	}
	return false, nil
}

// readAndShow builds the run function for a command that fetches and displays an object. The "what" argument describes
// the action in error messages, with %q replaced by the command's first argument.
func readAndShow[T any](r *readFlags, what string,
	read func(ctx context.Context, s *session, c api.Cluster, args []string) (T, error),
	show func(*session, format, T)) func(context.Context, *session, []string) error {
	return func(ctx context.Context, s *session, args []string) error {
		if err := r.check(); err != nil {
			return err
		}
		cluster, err := s.cluster()
		if err != nil {
			return err
		}
		v, err := read(ctx, s, cluster, args)
		if err != nil {
			action := what
			if len(args) > 0 {
				action = strings.ReplaceAll(what, "%q", strconv.Quote(args[0]))
			}
			return failed(err, "%s", action)
		}
		if done, err := r.emit(s, v); done {
			return err
		}
		show(s, r.format(s), v)
		return nil
	}
}

func (r *readFlags) format(s *session) format { return format{now: s.Now(), verbose: r.verbose} }

// onCluster is like readAndShow for a command that prints as it goes. Errors name the action and the first argument.
func onCluster(r *readFlags, action string,
	run func(context.Context, *session, api.Cluster, []string) error) func(context.Context, *session, []string) error {
	return func(ctx context.Context, s *session, args []string) error {
		if err := r.check(); err != nil {
			return err
		}
		cluster, err := s.cluster()
		if err != nil {
			return err
		}
		if err := run(ctx, s, cluster, args); err != nil {
			return failed(err, "%s %q", action, args[0])
		}
		return nil
	}
}

func (r *readFlags) printsData() bool { return r.json || r.template != "" }
