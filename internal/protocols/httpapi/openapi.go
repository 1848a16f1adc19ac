package httpapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

const descriptionPath = "/openapi.json"

// build makes the routes and their description. It changes none of huma's variables: a program that embeds the server may use that too.
func (a *API) build() *http.ServeMux {
	schemas := huma.NewMapRegistry("#/components/schemas/", schemaNamer())
	schemas.RegisterTypeAlias(reflect.TypeFor[huma.ErrorModel](), reflect.TypeFor[problem.Problem]())
	format := huma.Format{Marshal: writeJSON, Unmarshal: json.Unmarshal}
	mux := http.NewServeMux()
	api := huma.NewAPI(huma.Config{
		OpenAPI: &huma.OpenAPI{
			Info: &huma.Info{Title: "MetaQ", Description: headersText, Version: cmp.Or(a.opts.Version, "unknown")}, Servers: []*huma.Server{{URL: Prefix}},
			Components: &huma.Components{Schemas: schemas, SecuritySchemes: map[string]*huma.SecurityScheme{
				"token": {Type: "http", Scheme: "bearer"}, "key": {Type: "http", Scheme: "basic"},
			}},
			Security: []map[string][]string{{"token": {}}, {"key": {}}, {}},
		},
		Formats: map[string]huma.Format{"application/json": format, "json": format}, Transformers: []huma.Transformer{toProblem},
		RejectUnknownQueryParameters: true, // a mistyped dry_run must not do the real thing
	}, adapter{mux, a, schemas})
	a.register(routes{api, a})
	description := sync.OnceValues(api.OpenAPI().MarshalJSON)
	mux.HandleFunc("GET "+Prefix+descriptionPath, func(w http.ResponseWriter, r *http.Request) {
		var data []byte
		var err error
		if a.requiresAuthentication() {
			_, err = a.admitCaller(r, &huma.Operation{Method: http.MethodGet, Path: descriptionPath})
		}
		if err == nil {
			data, err = description()
		}
		if err != nil {
			problem.Write(w, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Write(data)
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { unknownRoute(mux, w, r) })
	return mux
}

// schemaNamer names schemas after their types, and after their packages too if a name is taken.
func schemaNamer() func(reflect.Type, string) string {
	types := map[string]reflect.Type{}
	return func(t reflect.Type, hint string) string {
		for t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		name := huma.DefaultSchemaNamer(t, hint)
		if t.Kind() != reflect.Struct {
			return name
		}
		for types[name] != nil && types[name] != t {
			from := path.Base(cmp.Or(t.PkgPath(), "other"))
			name = strings.ToUpper(from[:1]) + from[1:] + name
		}
		types[name] = t
		return name
	}
}

const seeDescription = "see " + Prefix + descriptionPath

var expectedLimit = regexp.MustCompile(`[<>]= (\S+)$`)

// toProblem converts huma's validation errors into a problem. Submitted values are not echoed, because they may be large or secret.
func toProblem(_ huma.Context, _ string, v any) (any, error) {
	e, ok := v.(*huma.ErrorModel)
	if !ok {
		return v, nil
	}
	var causes []string
	code, limit := "malformed-request", ""
	if e.Status == http.StatusUnprocessableEntity {
		code = refusal.InvalidParameter.String()
	}
	for _, d := range e.Errors[:min(len(e.Errors), 10)] {
		causes = append(causes, d.Location+": "+d.Message)
		if m := expectedLimit.FindStringSubmatch(d.Message); m != nil {
			limit = cmp.Or(limit, m[1])
		}
	}
	p := problem.New(e.Status, code, cmp.Or(strings.Join(causes, "; "), e.Detail), seeDescription)
	p.Limit = limit
	return p, nil
}

func unknownRoute(mux *http.ServeMux, w http.ResponseWriter, r *http.Request) {
	allowed := slices.DeleteFunc([]string{"GET", "POST", "PUT", "PATCH", "DELETE"}, func(method string) bool {
		_, pattern := mux.Handler(&http.Request{Method: method, URL: r.URL})
		return pattern == "/"
	})
	if len(allowed) == 0 {
		problem.Write(w, problem.New(http.StatusNotFound, "unknown-route", fmt.Sprintf("the API has no %.200q", r.URL.Path), seeDescription))
		return
	}
	w.Header().Set("Allow", strings.Join(allowed, ", "))
	problem.Write(w, problem.New(http.StatusMethodNotAllowed, "method-not-allowed", fmt.Sprintf("%.200q does not take %s", r.URL.Path, r.Method),
		"use "+strings.Join(allowed, " or ")))
}
