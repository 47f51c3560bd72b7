package project

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"cube/api/brief"
	"cube/jobspec"
	"cube/jobspec/shell"
)

const dotEnv = ".env"

// WithholdDotEnv keeps each .env from the project, unless the user allows that very file. It has production's values,
// and the project is read for another namespace. own is the name of that namespace's file, such as .env.staging, which
// takes the place of a .env if it sets all the same variables. With "", nothing is withheld.
func (r *Root) WithholdDotEnv(own string) { r.ownEnvFile = own }

// withholds reports whether path is a .env that the project doesn't get.
func (r *Root) withholds(path string) bool {
	if r.ownEnvFile == "" || filepath.Base(path) != dotEnv {
		return false
	}
	info, err := os.Stat(path)
	if err != nil {
		return true // The namespace's own file can do without it.
	}
	return info.Mode().IsRegular() && !r.userNames(path)
}

// replaceDotEnv returns the real path of the file that takes the place of a withheld .env.
func (r *Root) replaceDotEnv(path string) (string, error) {
	own, ownErr := r.confine(filepath.Join(filepath.Dir(path), r.ownEnvFile))
	target, err := r.confine(path)
	if os.IsNotExist(err) && ownErr == nil {
		return own, nil
	}
	if err != nil {
		return "", err
	}
	wanted, valid := variablesIn(target)
	if valid && len(wanted) == 0 {
		return target, nil
	}
	refusal := &Refusal{Path: target, cause: jobspec.ErrWithheld,
		reason: "it is for the default namespace: put this namespace's values into " + r.ownEnvFile}
	if ownErr != nil {
		return "", refusal
	}
	if own == target {
		return own, nil // The user has made a link.
	}
	set, _ := variablesIn(own)
	lacking := slices.DeleteFunc(wanted, func(name string) bool { return slices.Contains(set, name) })
	if len(lacking) > 0 {
		refusal.reason = fmt.Sprintf("it is for the default namespace: also set %s in %s", brief.List(lacking, 5), r.ownEnvFile)
	}
	if len(lacking) > 0 || !valid {
		return "", refusal
	}
	return own, nil
}

// variablesIn returns the sorted names that an env file sets, up to its first invalid line.
func variablesIn(path string) (names []string, valid bool) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil, false
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, false
	}
	values := map[string]string{}
	_, err = shell.ParseEnvFile(string(text), values, func(string) (string, bool) { return "set", true })
	return slices.Sorted(maps.Keys(values)), err == nil
}
