// Package kit makes the parts of the console's pages for one request: texts in the reader's language, formatted numbers, tables that are sorted and
// paged as the address says, and fields that keep what was entered. It knows no page and no use case.
package kit
