package reason

import "fmt"

// Kind is any of this package's constants. Its type lists the arguments, so the compiler checks them, and its comment
// names them. An optional argument is left at its zero value.
type Kind interface{ Code() Code }

// Code returns c, so that a code from a Part is a Kind too.
func (c Code) Code() Code { return c }

// The kinds of reasons, by their number of arguments.
type (
	Plain                          Code
	Args1[A any]                   Code
	Args2[A, B any]                Code
	Args3[A, B, C any]             Code
	Args4[A, B, C, D any]          Code
	Args5[A, B, C, D, E any]       Code
	Args6[A, B, C, D, E, F any]    Code
	Args7[A, B, C, D, E, F, G any] Code
)

// Code returns the stored form of the kind.

func (k Plain) Code() Code                      { return Code(k) }
func (k Args1[A]) Code() Code                   { return Code(k) }
func (k Args2[A, B]) Code() Code                { return Code(k) }
func (k Args3[A, B, C]) Code() Code             { return Code(k) }
func (k Args4[A, B, C, D]) Code() Code          { return Code(k) }
func (k Args5[A, B, C, D, E]) Code() Code       { return Code(k) }
func (k Args6[A, B, C, D, E, F]) Code() Code    { return Code(k) }
func (k Args7[A, B, C, D, E, F, G]) Code() Code { return Code(k) }

// New returns a reason of this kind. It replaces control characters with spaces, and truncates strings to MaxArg.

func (k Plain) New() Reason                               { return encode(Code(k)) }
func (k Args1[A]) New(a A) Reason                         { return encode(Code(k), a) }
func (k Args2[A, B]) New(a A, b B) Reason                 { return encode(Code(k), a, b) }
func (k Args3[A, B, C]) New(a A, b B, c C) Reason         { return encode(Code(k), a, b, c) }
func (k Args4[A, B, C, D]) New(a A, b B, c C, d D) Reason { return encode(Code(k), a, b, c, d) }
func (k Args5[A, B, C, D, E]) New(a A, b B, c C, d D, e E) Reason {
	return encode(Code(k), a, b, c, d, e)
}
func (k Args6[A, B, C, D, E, F]) New(a A, b B, c C, d D, e E, f F) Reason {
	return encode(Code(k), a, b, c, d, e, f)
}
func (k Args7[A, B, C, D, E, F, G]) New(a A, b B, c C, d D, e E, f F, g G) Reason {
	return encode(Code(k), a, b, c, d, e, f, g)
}

// Parse returns the argument if r starts with this kind.
func (k Args1[A]) Parse(r Reason) (a A, ok bool) {
	ok = decode(r, Code(k), &a)
	return a, ok
}

// Parse returns the arguments if r starts with this kind.
func (k Args2[A, B]) Parse(r Reason) (a A, b B, ok bool) {
	ok = decode(r, Code(k), &a, &b)
	return a, b, ok
}

// Parse returns the arguments if r starts with this kind.
func (k Args3[A, B, C]) Parse(r Reason) (a A, b B, c C, ok bool) {
	ok = decode(r, Code(k), &a, &b, &c)
	return a, b, c, ok
}

// Parse returns the arguments if r starts with this kind.
func (k Args4[A, B, C, D]) Parse(r Reason) (a A, b B, c C, d D, ok bool) {
	ok = decode(r, Code(k), &a, &b, &c, &d)
	return a, b, c, d, ok
}

// decode reads the arguments of r's first part into strings, reasons and numbers. It fails for other types, and if the
// part is not what its kind declares, as may be the case if it comes from a node.
func decode(r Reason, code Code, into ...any) bool {
	parts := Parts(r)
	if len(parts) == 0 || parts[0].Code != code || len(parts[0].Args) != len(into) {
		return false
	}
	for i, arg := range parts[0].Args {
		switch p := into[i].(type) {
		case *string:
			*p = arg
		case *Reason:
			*p = Reason(arg)
		case *int, *int64, *uint32, *uint64:
			if _, err := fmt.Sscanf(arg, "%d", p); err != nil {
				return false
			}
		default:
			return false
		}
	}
	return true
}
