// Package admission decides whether an identity may perform an action on a resource.
package admission
