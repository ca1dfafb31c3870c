// Package measure measures the cost of jobs and reports it as tables and JSON.
package measure
