package areas

import (
	"bytes"
	"slices"
	"testing"
)

func TestList(t *testing.T) {
	list := []Area{
		{"US", 38.9, -77.04, `Washington, "D.C."`},
		{"BR", -23.55, -46.63, "São Paulo"},
		{"AQ", -77, 166, ""},
	}
	var file bytes.Buffer
	if err := WriteList(&file, list); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadList(&file); err != nil || !slices.Equal(got, list) {
		t.Errorf("got %v, %v", got, err)
	}
}

func split(lower, upper Tree) Tree { return Tree{Halves: &[2]Tree{lower, upper}} }

func TestTree(t *testing.T) {
	var file bytes.Buffer
	tree := split(split(Tree{Area: None}, Tree{Area: 299}), split(Tree{Area: 299}, Tree{Area: 0}))
	if err := WriteTree(&file, tree); err != nil {
		t.Fatal(err)
	}

	nodes, count, err := ReadTree(bytes.NewReader(file.Bytes()), 300)
	want := []byte{
		0, 0, 1, 0, 0, 2,
		0, 0, 3, 0, 1, 47,
		0, 1, 47, 0, 0, 4,
	}
	if err != nil || count != 3 || !bytes.Equal(nodes, want) {
		t.Errorf("got %d nodes %v, %v", count, nodes, err)
	}

	if _, _, err := ReadTree(bytes.NewReader(file.Bytes()), 299); err == nil {
		t.Error("a tree fits a list that lacks one of its areas")
	}
	for size := range file.Len() {
		if _, _, err := ReadTree(bytes.NewReader(file.Bytes()[:size]), 300); err == nil {
			t.Errorf("the first %d octets are accepted", size)
		}
	}
}
