// Package ui is the console's design system: the parts that pages are made of, their markup, one style sheet and one script.
//
// A page is a value ([Page]) whose texts are plain strings in the reader's language. No part accepts markup, so text that a user wrote can
// never become HTML. Pages need no inline style or script, and can be served under a strict content security policy ([Policy]).
package ui
