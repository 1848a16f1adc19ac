package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/textfile"
	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// normalizeJSON rewrites the JSON body of a request to the form that its schema describes: UTF-8, with plain integers in place of 3600.0,
// "2d" and "1GiB". A body that has this form, or is not meant to be JSON, is returned as it is.
func normalizeJSON(body []byte, op *huma.Operation, schemas huma.Registry) ([]byte, error) {
	if len(body) == 0 || !takesJSON(op) {
		return body, nil
	}
	body, err := toUTF8(body)
	if err != nil || !mayNeedConversion(body) || !json.Valid(body) { // huma reports syntax errors
		return body, err
	}
	var document any
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	if err := decoder.Decode(&document); err != nil {
		return nil, err
	}
	if document, err = convertIntegers(document, op.RequestBody.Content["application/json"].Schema, schemas, ""); err != nil {
		return nil, err
	}
	var normal bytes.Buffer
	encoder := json.NewEncoder(&normal)
	encoder.SetEscapeHTML(false)
	err = encoder.Encode(document)
	return normal.Bytes(), err
}

// toUTF8 decodes a body as a text file. It refuses other encodings, whose characters encoding/json would replace without an error.
func toUTF8(body []byte) ([]byte, error) {
	if body[0] < utf8.RuneSelf && bytes.IndexByte(body, 0) < 0 && utf8.Valid(body) {
		return body, nil
	}
	cause := "the request's body is not UTF-8"
	switch text, err := textfile.Decode(body); {
	case err != nil:
		cause = "the request's body: " + err.Error()
	case utf8.ValidString(text):
		return []byte(text), nil
	}
	return nil, problem.New(http.StatusBadRequest, "malformed-request", cause, "send JSON as UTF-8, and the body of a message in another encoding as body_base64")
}

// mayNeedConversion reports whether JSON has a number with a fraction or an exponent, or a string in a field that is named after a unit.
// It spares nearly all requests a further decoding.
func mayNeedConversion(body []byte) bool {
	var name []byte // the string before the current position
	for i := 0; i < len(body); i++ {
		switch c := body[i]; {
		case c == '"':
			end := bounded.StringEnd(body, i+1)
			if len(name) < maxFieldName && bytes.IndexByte(name, '_') > 0 && units.FieldParser(string(name)) != nil {
				return true
			}
			name, i = body[i+1:end], end
		case c == ',':
			name = nil
		case c == '.', (c == 'e' || c == 'E') && i > 0 && body[i-1] >= '0' && body[i-1] <= '9':
			return true
		}
	}
	return false
}

// maxFieldName is more than the length of any field's name, and little enough to convert it to a string without an allocation.
const maxFieldName = 32

// convertIntegers converts the values that the schema declares as integers. What does not fit the schema is left to validation.
func convertIntegers(value any, s *huma.Schema, schemas huma.Registry, field string) (_ any, err error) {
	if s != nil && s.Ref != "" {
		s = schemas.SchemaFromRef(s.Ref)
	}
	if s == nil {
		return value, nil
	}
	if s.Type == huma.TypeInteger {
		return convertInteger(value, field)
	}
	switch v := value.(type) {
	case []any:
		for i := 0; i < len(v) && err == nil; i++ {
			v[i], err = convertIntegers(v[i], s.Items, schemas, field)
		}
	case map[string]any:
		for name, member := range v {
			if v[name], err = convertIntegers(member, s.Properties[name], schemas, name); err != nil {
				break
			}
		}
	}
	return value, err
}

func convertInteger(value any, field string) (any, error) {
	switch v := value.(type) {
	case json.Number:
		if whole, fraction, _ := strings.Cut(string(v), "."); strings.Trim(fraction, "0") == "" && !strings.ContainsAny(whole, "eE") {
			return json.Number(whole), nil
		}
		if x, err := v.Float64(); err == nil && x == math.Trunc(x) && math.Abs(x) < 1<<53 {
			return json.Number(strconv.FormatInt(int64(x), 10)), nil
		}
	case string:
		if parse := units.FieldParser(field); parse != nil && units.HasUnit(v) {
			n, err := parse(v)
			if err != nil {
				return nil, problem.New(http.StatusUnprocessableEntity, refusal.InvalidParameter.String(), fmt.Sprintf("%s: %v", field, err), seeDescription)
			}
			return n, nil
		}
	}
	return value, nil
}
