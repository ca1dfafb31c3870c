package config

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"

	"loggia/internal/textinput"
)

// checkSecretReferences refuses a secret in a key that should only name its file or variable, before any other message
// can quote it. It covers every key below v that ends in _file or _env.
func checkSecretReferences(key string, v reflect.Value) (err error) {
	switch v.Kind() {
	case reflect.Pointer:
		return checkSecretReferences(key, v.Elem())
	case reflect.Struct:
		for field, value := range v.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
			err = errors.Join(err, checkSecretReferences(strings.Trim(key+"."+name, "."), value))
		}
	case reflect.Slice:
		for i := range v.Len() {
			err = errors.Join(err, checkSecretReferences(fmt.Sprintf("%s[%d]", key, i), v.Index(i)))
		}
	case reflect.Map:
		for name, value := range v.Seq2() {
			err = errors.Join(err, checkSecretReferences(fmt.Sprintf("%s.%v", key, name), value))
		}
	case reflect.String:
		switch value := v.String(); {
		case strings.HasSuffix(key, "_file") && textinput.LooksLikeSecret(value):
			return fmt.Errorf("%s: %w", key, textinput.ErrSecretAsPath)
		case strings.HasSuffix(key, "_env") && value != strings.ToUpper(value) && os.Getenv(value) == "" &&
			textinput.LooksLikeSecret(value):
			return fmt.Errorf("%s: no such variable; the value looks like a key and is not shown; "+
				"give the name of an environment variable that holds it", key)
		}
	}
	return err
}
