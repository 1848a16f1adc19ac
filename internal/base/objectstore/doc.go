// Package objectstore stores named files in a folder or in an S3 bucket, behind one interface, [Store]. A file is written whole or not at
// all. The package does not interpret the content of files.
package objectstore
