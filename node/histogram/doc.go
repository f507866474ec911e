// Package histogram provides a histogram that is a plain value: one loop owns it and hands out copies. Prometheus can
// scrape it as a classic or a native histogram.
package histogram
