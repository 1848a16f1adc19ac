// Package ui is the console's design system: the parts that pages are made of, their markup, one style sheet and one script.
//
// A page is a value ([Page]) whose texts are plain strings in the reader's language. No part accepts markup, so nothing that
// a user wrote can become any. Pages need no inline style or script, and can be served under [Policy].
package ui
