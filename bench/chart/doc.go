// Package chart draws line charts as inline SVG.
package chart
