package cli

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

// ReadFlags holds the flags shared by commands that display data.
type ReadFlags struct {
	JSON     bool
	Template string
	Verbose  bool
	Stale    bool

	Parsed *template.Template
}

// Declare declares -json, -t, -verbose and -stale.
func (r *ReadFlags) Declare(f *flag.FlagSet) {
	r.DeclareData(f)
	f.BoolVar(&r.Verbose, "verbose", false, "Show full IDs and exact times.")
	f.BoolVar(&r.Stale, "stale", false, "Allow any server to answer, not just the leader. The data may be out of date.")
}

// DeclareData declares -json and -t.
func (r *ReadFlags) DeclareData(f *flag.FlagSet) {
	f.BoolVar(&r.JSON, "json", false, "Print the API response as JSON.")
	f.StringVar(&r.Template, "t", "",
		"Format the response with a Go `template`: '{{range .}}{{.Name}} {{end}}'.")
}

// Check rejects conflicting flags and parses the template.
func (r *ReadFlags) Check() error {
	if r.JSON && r.Template != "" {
		return errors.New("-json cannot be combined with -t")
	}
	if r.Template == "" {
		return nil
	}
	t, err := template.New("-t").Funcs(template.FuncMap{"json": toJSON, "join": strings.Join}).Parse(r.Template)
	if err != nil {
		return Failed(err, "parsing the -t template")
	}
	r.Parsed = t
	return nil
}

func toJSON(v any) (string, error) { return WriteJSON(v, "") }

// WriteJSON encodes v as JSON with HTML escaping disabled.
func WriteJSON(v any, indent string) (string, error) {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	err := e.Encode(v)
	return printableJSON(strings.TrimSuffix(b.String(), "\n")), err
}

// Emit prints v if -json or -t is set. Otherwise it returns false, and the caller prints human-readable output.
func (r *ReadFlags) Emit(s *Session, v any) (done bool, err error) {
	switch {
	case r.JSON:
		b, err := WriteJSON(v, "    ")
		if err != nil {
			return true, Failed(err, "writing JSON")
		}
		fmt.Fprintf(s.Stdout, "%s\n", b)
		return true, nil
	case r.Parsed != nil:
		var b strings.Builder
		if err := r.Parsed.Execute(&b, v); err != nil {
			return true, Failed(err, "executing the -t template")
		}
		text := strings.TrimSuffix(b.String(), "\n")
		if s.IsTerminal() { // Colors and carriage returns pass GuardTerminals, but can hide text.
			text = strings.NewReplacer("\x1b", `\x1b`, "\r", `\r`).Replace(text)
		}
		fmt.Fprintln(s.Stdout, text)
		return true, nil
	}
	return false, nil
}

// ReadAndShow builds the run function for a command that fetches and displays an object. The "what" argument describes
// the action in error messages, with %q replaced by the command's first argument.
func ReadAndShow[T any](r *ReadFlags, what string,
	read func(ctx context.Context, s *Session, c api.Cluster, args []string) (T, error),
	show func(*Session, Format, T)) func(context.Context, *Session, []string) error {
	return func(ctx context.Context, s *Session, args []string) error {
		if err := r.Check(); err != nil {
			return err
		}
		cluster, err := s.Cluster()
		if err != nil {
			return err
		}
		v, err := read(ctx, s, cluster, args)
		if err != nil {
			action := what
			if len(args) > 0 {
				action = strings.ReplaceAll(what, "%q", strconv.Quote(args[0]))
			}
			return Failed(err, "%s", action)
		}
		if done, err := r.Emit(s, v); done {
			return err
		}
		show(s, r.Format(s), v)
		return nil
	}
}

// Format returns the format for IDs and times that -verbose selects.
func (r *ReadFlags) Format(s *Session) Format { return Format{Now: s.Now(), Verbose: r.Verbose} }

// OnCluster is like ReadAndShow for a command that prints as it goes. Errors name the action and the first argument.
func OnCluster(r *ReadFlags, action string,
	run func(context.Context, *Session, api.Cluster, []string) error) func(context.Context, *Session, []string) error {
	return func(ctx context.Context, s *Session, args []string) error {
		if err := r.Check(); err != nil {
			return err
		}
		cluster, err := s.Cluster()
		if err != nil {
			return err
		}
		if err := run(ctx, s, cluster, args); err != nil {
			return Failed(err, "%s %q", action, args[0])
		}
		return nil
	}
}

// PrintsData reports whether -json or -t is set. Standard output then belongs to the data.
func (r *ReadFlags) PrintsData() bool { return r.JSON || r.Template != "" }
