// Package kit builds the components of a console page for one request: texts in the user's language, formatted numbers, tables that are
// sorted and paginated by URL parameters, and form fields that keep the user's input. The package depends on no particular page or server
// feature.
package kit
