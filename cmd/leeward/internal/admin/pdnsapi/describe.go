package pdnsapi

import "regexp"

type object = map[string]any

// operation is a request in the description. Clients call it by PowerDNS' names for it and for its parameters.
type operation struct{ group, name, method, path, body string }

func operations() []operation {
	const zone, key, kind = "/zones/{zone_id}", "/cryptokeys/{cryptokey_id}", "/metadata/{metadata_kind}"
	return []operation{
		{"zones", "listZones", "get", "/zones", ""},
		{"zones", "createZone", "post", "/zones", "zone_struct"},
		{"zones", "listZone", "get", zone, ""},
		{"zones", "patchZone", "patch", zone, "zone_struct"},
		{"zones", "putZone", "put", zone, "zone_struct"},
		{"zones", "deleteZone", "delete", zone, ""},
		{"zones", "notifyZone", "put", zone + "/notify", ""},
		{"zonemetadata", "listMetadata", "get", zone + "/metadata", ""},
		{"zonecryptokey", "listCryptokeys", "get", zone + "/cryptokeys", ""},
		{"zonecryptokey", "createCryptokey", "post", zone + "/cryptokeys", "cryptokey"},
		{"zonecryptokey", "getCryptokey", "get", zone + key, ""},
		{"zonecryptokey", "deleteCryptokey", "delete", zone + key, ""},

		// These are refused. Without them, a client would crash instead of showing the reason.
		{"zonemetadata", "modifyMetadata", "put", zone + kind, "metadata"},
		{"zonemetadata", "deleteMetadata", "delete", zone + kind, ""},
		{"zonecryptokey", "modifyCryptokey", "put", zone + key, "cryptokey"},
		{"tsigkey", "listTSIGKeys", "get", "/tsigkeys", ""},
	}
}

var pathParameter = regexp.MustCompile(`{(\w+)}`)

// Description returns the requests that Ansible's collection uses, as Swagger 2.0. It leaves the bodies open.
func Description() any {
	paths := map[string]object{}
	for _, o := range operations() {
		path := "/servers/{server_id}" + o.path
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path][o.method] = object{
			"operationId": o.name,
			"tags":        []string{o.group},
			"parameters":  o.parameters(path),
			"responses": object{
				"204":     object{"description": "done"},
				"default": object{"description": "the result, or an error", "schema": object{}},
			},
		}
	}

	return object{
		"swagger":  "2.0",
		"info":     object{"title": "PowerDNS' API in Leeward", "version": "1"},
		"basePath": "/api/v1",
		"consumes": []string{"application/json"},
		"produces": []string{"application/json"},
		"paths":    paths,
	}
}

func (o operation) parameters(path string) (list []object) {
	for _, match := range pathParameter.FindAllStringSubmatch(path, -1) {
		list = append(list, object{"name": match[1], "in": "path", "required": true, "type": "string"})
	}
	if o.body != "" {
		list = append(list, object{"name": o.body, "in": "body", "required": true, "schema": object{"type": "object"}})
	}

	switch o.name {
	case "listZones":
		list = append(list, object{"name": "zone", "in": "query", "type": "string"})
	case "listZone", "createZone":
		list = append(list, object{"name": "rrsets", "in": "query", "type": "boolean"})
	}
	return list
}
