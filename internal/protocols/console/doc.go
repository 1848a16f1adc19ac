// Package console serves the web console. It decides nothing: a page calls the same use cases as the HTTP API, which check
// roles and audit, and arranges their results with the packages kit and ui.
//
// A page is a method of view and a line in routes.go. Whatever changes something is an action, which has to say what it does
// and how to undo it. Texts are written in English as phrases; kit/zh.json translates them, and a test finds those that it lacks.
package console
