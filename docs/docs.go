// Package docs embeds the documentation that the program itself serves.
package docs

import _ "embed"

//go:embed reference/openapi.yaml
var openAPI []byte

// OpenAPI returns the description of the admin API in the OpenAPI format, as YAML.
func OpenAPI() []byte { return openAPI }
