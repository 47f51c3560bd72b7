// Package apischema derives the JSON Schemas of the OpenAPI document from Go types. It reads their source, so it is not
// part of the binary: TestOpenAPIDocument in agent/httpapi runs it.
//
// Comments become descriptions, and the constants of a type become its enum. A response always has the fields that
// encoding/json can't omit. What a type can't express comes from these phrases in a field's comment:
//
//	required             at the start, or "It is required.": the servers refuse a request without the field
//	never nil            a response never has null for this pointer, slice or map; "never empty" implies it
//	"" or empty          a response can have "" instead of one of the enum's values
//	MiB, bytes, ...      the unit of a number; see the list in units.go
//
// A plain string field gets an enum from a group of constants whose comment says "values of Type.Field".
package apischema
