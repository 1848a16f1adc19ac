// Package objectstore stores named files in a folder or in an S3 bucket, behind one interface. A file is written whole or not at all. The package knows
// nothing of what the files contain.
package objectstore
