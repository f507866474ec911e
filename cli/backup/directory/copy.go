package directory

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	"tandem/cli/backup/manifest"
)

// Copy writes the last commit of a backup, which may be running, to a new directory, and returns that directory. The
// manifest comes last, so an interrupted copy cannot pass for a backup. It never touches an earlier copy.
func Copy(from Dir, path string) (Dir, error) {
	m, err := Read(from.Root)
	if err != nil {
		return Dir{}, err
	}

	if err = create(path); err != nil {
		return Dir{}, err
	}
	to, err := OpenToRead(path)
	if err != nil {
		return Dir{}, err
	}

	if checkEmpty(to.Root) != nil {
		err = fmt.Errorf("%s is not empty; copy to a new directory, and only then delete an earlier copy", path)
	}
	for _, f := range manifest.Files(m) {
		if err != nil || f.Bytes == 0 {
			continue
		}
		if err = copyFile(from.Root, to.Root, f); err != nil {
			err = cmp.Or(CheckFile(from.Root, f), err) // a missing or short file is corruption
		}
	}
	if err == nil {
		err = manifest.Write(to.Root, m)
	}
	if err != nil {
		to.Close()
		return Dir{}, err
	}

	return to, nil
}

// copyFile copies the committed part of a file, durably.
func copyFile(from, to *os.Root, f manifest.File) error {
	source, err := manifest.Open(from, f.Name(), os.O_RDONLY)
	if err != nil {
		return err
	}
	defer source.Close()

	target, err := manifest.Create(to, f.Name())
	if err != nil {
		return err
	}
	_, err = io.CopyN(target, source, f.Bytes)

	return errors.Join(err, target.Sync(), target.Close())
}
