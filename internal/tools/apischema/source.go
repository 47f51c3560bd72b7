package apischema

import (
	"cmp"
	"errors"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"cube/api/brief"
)

// source holds what reflection can't see in a package. The keys of its maps are "Name" or "Type.Field".
type source struct {
	scope    *types.Scope
	comments map[string]string
	enums    map[string][]*types.Const
}

func readSource(dir string) (*source, error) {
	paths, _ := filepath.Glob(filepath.Join(dir, "*.go")) // The pattern is valid.
	positions := token.NewFileSet()
	var files []*ast.File
	var failure error
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		if file, err := parser.ParseFile(positions, path, nil, parser.ParseComments); err != nil {
			failure = err
		} else {
			files = append(files, file)
		}
	}
	// Only the values of constants matter, so errors about missing imports don't.
	config := types.Config{Importer: durationImporter{}, IgnoreFuncBodies: true, Error: func(error) {}}
	pkg, _ := config.Check(dir, positions, files, nil)
	s := &source{scope: pkg.Scope(), comments: map[string]string{}, enums: map[string][]*types.Const{}}
	for _, file := range files {
		for _, declaration := range file.Decls {
			if group, ok := declaration.(*ast.GenDecl); ok {
				s.addGroup(group)
			}
		}
	}
	return s, failure
}

// durationImporter imports just enough to evaluate a constant like 5 * time.Minute. Real imports would take seconds.
type durationImporter struct{}

func (durationImporter) Import(path string) (*types.Package, error) {
	if path != "time" {
		return nil, errors.ErrUnsupported
	}
	pkg := types.NewPackage(path, path)
	duration := types.NewNamed(types.NewTypeName(token.NoPos, pkg, "Duration", nil), types.Typ[types.Int64], nil)
	for name, d := range map[string]time.Duration{"Second": time.Second, "Minute": time.Minute, "Hour": time.Hour} {
		pkg.Scope().Insert(types.NewConst(token.NoPos, pkg, name, duration, constant.MakeInt64(int64(d))))
	}
	pkg.MarkComplete()
	return pkg, nil
}

var (
	valuesOf  = regexp.MustCompile(`[Vv]alues (of|for) (\w+\.\w+(, | and )?)+`)
	fieldName = regexp.MustCompile(`\w+\.\w+`)
	word      = regexp.MustCompile(`\.?\w+`)
)

func (s *source) addGroup(group *ast.GenDecl) {
	fields := fieldName.FindAllString(valuesOf.FindString(text(group.Doc)), -1)
	for _, spec := range group.Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			s.comments[spec.Name.Name] = text(cmp.Or(spec.Doc, group.Doc))
			if structure, ok := spec.Type.(*ast.StructType); ok {
				s.addFields(spec.Name.Name, structure)
			}
		case *ast.ValueSpec:
			for _, name := range spec.Names {
				if c, ok := s.scope.Lookup(name.Name).(*types.Const); ok && c.Exported() {
					s.comments[c.Name()] = text(spec.Doc, spec.Comment)
					s.addConstant(c, fields)
				}
			}
		}
	}
}

func (s *source) addConstant(c *types.Const, enums []string) {
	if named, ok := c.Type().(*types.Named); ok {
		enums = []string{named.Obj().Name()}
	}
	for _, name := range enums {
		s.enums[name] = append(s.enums[name], c)
	}
}

// addFields gives a field without a comment the one above it, if that mentions the field.
func (s *source) addFields(typeName string, structure *ast.StructType) {
	above := ""
	for _, field := range structure.Fields.List {
		above = cmp.Or(text(field.Doc), above)
		for _, name := range field.Names {
			comment := text(field.Doc, field.Comment)
			if comment == "" && strings.Contains(above, " and "+name.Name+" ") {
				comment = above
			}
			s.comments[typeName+"."+name.Name] = comment
		}
	}
}

func text(comments ...*ast.CommentGroup) string {
	var words []string
	for _, c := range comments {
		words = append(words, strings.Fields(c.Text())...)
	}
	return strings.Join(words, " ")
}

// describe returns a comment for readers who don't have the source: it spells out the constants that it mentions.
func (s *source) describe(key string) string {
	typeName, _, _ := strings.Cut(key, ".")
	return word.ReplaceAllStringFunc(s.comments[key], func(name string) string {
		c, isConstant := s.scope.Lookup(name).(*types.Const)
		if !isConstant || !c.Exported() {
			return name
		}
		if _, isField := s.comments[typeName+"."+name]; isField {
			return name
		}
		switch {
		case c.Val().Kind() == constant.String:
			return c.Val().ExactString()
		case c.Type().String() == "time.Duration":
			n, _ := constant.Int64Val(c.Val())
			return name + " (" + brief.Duration(time.Duration(n)) + ")"
		case c.Type() == types.Typ[types.UntypedInt]:
			return name + " (" + c.Val().String() + ")"
		}
		return name
	})
}
