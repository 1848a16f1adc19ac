// Package units parses and formats the durations and sizes that people write in flags, settings, attributes, forms and JSON.
package units
