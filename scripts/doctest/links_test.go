package doctest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kvsh/docs"
)

// checkLinks reports the links and images of a page whose file or heading does not exist. It does not follow URLs.
func checkLinks(p page) (problems []string) {
	for _, block := range p.blocks {
		if block.Kind == docs.Code || block.Kind == docs.Comment {
			continue
		}
		for _, text := range append(slices.Concat(block.Rows...), block.Text) {
			docs.Inline(text, func(label, target string) string {
				if err := checkLink(p, target); err != nil {
					problems = append(problems, fmt.Sprintf("%s:%d: link to %s: %v", p.path, block.Line, target, err))
				}
				return label
			})
		}
	}
	return problems
}

func checkLink(from page, target string) error {
	if strings.Contains(target, "://") {
		return nil
	}
	file, anchor, _ := strings.Cut(target, "#")
	blocks := from.blocks
	if file != "" {
		path := filepath.Join(root, filepath.Dir(from.path), file)
		if _, err := os.Stat(path); err != nil || anchor == "" {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		blocks = docs.Parse(string(source))
	}
	if known := anchors(blocks); !slices.Contains(known, anchor) {
		return fmt.Errorf("no such heading; the page has %s", strings.Join(known, " "))
	}
	return nil
}

// anchors returns the URL fragments of a page. As on GitHub, repeated headings are numbered.
func anchors(blocks []docs.Block) []string {
	var all []string
	seen := make(map[string]int)
	for _, block := range blocks {
		if block.Kind != docs.Heading {
			continue
		}
		anchor := docs.Anchor(block.Text)
		repeats := seen[anchor]
		seen[anchor]++
		if repeats > 0 {
			anchor = fmt.Sprintf("%s-%d", anchor, repeats)
		}
		all = append(all, anchor)
	}
	return all
}
