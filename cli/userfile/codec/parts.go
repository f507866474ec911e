package codec

import (
	"archive/zip"
	"encoding/xml"
	"fmt"
	"io"
	"path"
	"strings"

	"golang.org/x/net/html/charset"
)

// newXMLDecoder returns a decoder that accepts the same encodings as excelize.
func newXMLDecoder(in io.Reader) *xml.Decoder {
	decoder := xml.NewDecoder(in)
	decoder.CharsetReader = charset.NewReaderLabel

	return decoder
}

// linkedParts returns the names of the parts that a workbook refers to, such as its sheets, by the id of the link.
func linkedParts(archive *zip.Reader) (map[string]string, error) {
	names := map[string]string{}

	for _, part := range archive.File {
		list := strings.ReplaceAll(part.Name, `\`, "/")
		if isList, _ := path.Match("workbook*.rels", path.Base(list)); !isList {
			continue
		}

		var links struct {
			Relationship []struct {
				ID     string `xml:"Id,attr"`
				Target string `xml:",attr"`
			}
		}
		content, err := part.Open()
		if err == nil {
			err = newXMLDecoder(content).Decode(&links)
			_ = content.Close() // it was only read
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read the workbook's list of parts, %.60q: %w", list, err)
		}

		for _, link := range links.Relationship {
			target := strings.ReplaceAll(link.Target, `\`, "/")
			if !path.IsAbs(target) {
				target = path.Join("/", list, "../..", target)
			}
			names[link.ID] = path.Clean(target)[1:]
		}
	}

	return names, nil
}
