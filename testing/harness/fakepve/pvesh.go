//go:build unix

package fakepve

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
)

var (
	configPath  = regexp.MustCompile(`^/nodes/([^/]+)/qemu/(\d+)/config$`)
	contentPath = regexp.MustCompile(`^/nodes/localhost/storage/([^/]+)/content(?:/(.+))?$`)
)

type object = map[string]any

func (s *State) pvesh(c command) error {
	path := c.operands[0]
	if parts := contentPath.FindStringSubmatch(path); parts != nil && c.line[1] == "delete" {
		if id := parts[2]; s.Volumes[id].Busy || s.hasClone(id) {
			fmt.Fprintf(os.Stderr, "could not remove '%s'\n", id)
		} else {
			delete(s.Volumes, id)
		}
		return nil
	}
	if c.line[1] != "get" || c.options["output-format"] != "json" {
		return fmt.Errorf("not imitated: %q", c.line)
	}
	result, err := s.get(c, path)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(result)
}

func (s *State) get(c command, path string) (any, error) {
	list := []object{}
	config, content := configPath.FindStringSubmatch(path), contentPath.FindStringSubmatch(path)
	switch storage := strings.TrimPrefix(path, "/storage/"); {
	case path == "/cluster/resources" && c.options["type"] == "vm":
		for vmid, g := range s.Guests { // names and template flags come from statistics, which a new VM lacks
			list = append(list, object{"vmid": json.Number(vmid), "node": g.Node, "type": g.Type, "status": "unknown"})
		}
	case path == "/nodes/localhost/tasks":
		if s.Worker == nil || c.options["source"] != "active" || c.options["vmid"] != s.Worker[2] {
			break
		}
		if s.WorkerPolls--; s.WorkerPolls < 0 {
			return list, s.finishWorker(c.dir)
		}
		list = append(list, object{"type": "qm" + s.Worker[1], "id": s.Worker[2], "status": "RUNNING"})
	case config != nil:
		g := s.Guests[config[2]]
		if g == nil || g.Node != config[1] || g.Type != "qemu" {
			//lint:ignore ST1005 Proxmox capitalizes this message
			return nil, fmt.Errorf("Configuration file 'nodes/%s/qemu-server/%s.conf' does not exist", config[1], config[2])
		}
		result := object{"digest": g.digest()}
		for key, value := range g.Config {
			if result[key] = value; key == "template" || key == "protection" || key == "cores" {
				result[key] = json.Number(value)
			}
		}
		return result, nil
	case content != nil && s.Storages[content[1]] != "":
		for id, v := range s.Volumes {
			if strings.HasPrefix(id, content[1]+":") {
				list = append(list, object{"volid": id, "vmid": json.Number(v.VMID), "content": "images"})
			}
		}
	case s.Storages[storage] != "":
		return object{"storage": storage, "type": s.Storages[storage]}, nil
	default:
		return nil, fmt.Errorf("no 'get' handler for '%s'", path)
	}
	return list, nil
}
