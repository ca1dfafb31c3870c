package respond

import (
	"encoding/json"
	"net/http"
	"reflect"
	"strings"

	"loggia/gallery"
)

// guardedFields returns the fields of a request body that have the struct tag `omitted`. The tag marks a field whose default
// grants more than an explicit value would, such as a token that never expires, and describes that default. A request may
// omit such a field or send null. An empty string is refused, since it probably comes from an unset variable.
func guardedFields(body any) (fields []reflect.StructField) {
	t := reflect.TypeOf(body).Elem()
	if t.Kind() != reflect.Struct {
		return nil
	}
	for _, field := range reflect.VisibleFields(t) {
		if field.Tag.Get("omitted") != "" {
			fields = append(fields, field)
		}
	}
	return fields
}

// checkGuarded refuses a valid JSON body in which one of the fields is an empty or blank string.
func checkGuarded(r *http.Request, body []byte, fields []reflect.StructField) error {
	var values map[string]any
	if err := json.Unmarshal(body, &values); err != nil {
		return bad(err)
	}
	for _, field := range fields {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		for key, value := range values {
			text, isText := value.(string)
			if isText && strings.TrimSpace(text) == "" && strings.EqualFold(key, name) { // encoding/json ignores case too
				return &gallery.Error{
					Kind:    gallery.ErrInvalid,
					Field:   name,
					Message: "is empty; give it a value, or omit the field " + field.Tag.Get("omitted"),
				}
			}
		}
	}
	return nil
}
