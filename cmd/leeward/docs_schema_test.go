package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"leeward/cmd/leeward/internal/config"
)

const schemaFile = docsDir + "/reference/leeward.schema.json"

// TestDocumentedSchema compares the published schema with the keys of the program.
func TestDocumentedSchema(t *testing.T) {
	want, err := config.Schema()
	if err != nil {
		t.Fatal(err)
	}

	if *update {
		if err := os.WriteFile(schemaFile, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if readFile(t, schemaFile) != string(want) {
		t.Error("leeward.schema.json is out of date: go test ./cmd/leeward -run TestDocumentedSchema -update")
	}
}

// TestSchemaAcceptsReleased validates the configurations of the releases, of the package and of the manual.
// TestExamples validates those of the examples and of init, and package config has the broken ones.
func TestSchemaAcceptsReleased(t *testing.T) {
	pages, err := readManual()
	if err != nil {
		t.Fatal(err)
	}

	texts := map[string]string{"the package": readFile(t, "../../packaging/etc/leeward.yaml")}
	for _, r := range releases() {
		texts[r.version] = readFile(t, filepath.Join("testdata/released", r.program()+".yaml"))
	}
	complete, err := findBlock(pages, "reference/configuration.md", "witnesses:")
	if err != nil {
		t.Fatal(err)
	}
	texts[complete.String()] = complete.text

	for name, text := range texts {
		if err := validateBySchema(text); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if validateBySchema("zones: {folder: zones}") == nil {
		t.Error("the schema accepts an unknown key")
	}
}

// validateBySchema validates a configuration in YAML against the published schema.
func validateBySchema(text string) error {
	schema, err := jsonschema.NewCompiler().Compile(schemaFile)
	if err != nil {
		return err
	}

	var value any
	if err := yaml.Unmarshal([]byte(text), &value); err != nil {
		return err
	}
	return schema.Validate(value)
}
