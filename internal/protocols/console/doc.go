// Package console serves the web console. The console has no business logic: a page calls the same operations (the use cases in
// internal/usecases) as the HTTP API, and lays out the results with the packages kit and ui. The use cases check roles and write the audit
// trail.
//
// Each page is rendered by a method of the type named view, registered in routes.go. Every change that a user can make is a value of the
// type named action, which must describe its effect and how to undo it. Texts are written in English as kit.Phrase values. kit/zh.json has
// the translations, and a test finds missing ones.
package console
