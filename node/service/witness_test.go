package service_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/testing/harness/memservice"
)

func TestWitnessRegionIsNotOffered(t *testing.T) {
	const id = "00000000-0000-4000-8000-000000000001"
	c := memservice.New(t)
	c.Apply(&command.JoinTokenPut{Token: gallery.JoinToken{ID: id, Hash: digest.Of(nil), Region: "third", Seat: gallery.SeatWitness,
		Uses: 1, Expires: time.Now().Add(time.Hour)}})
	c.Apply(&command.NodeJoin{Token: id, Hash: digest.Of(nil),
		Node: gallery.Node{ID: id, Region: "third", Address: "third.example:7443", Seat: gallery.SeatWitness}})
	c.Must(nil, c.Cluster.Promote(c.Operator, id)) // it stays a witness

	if locations, err := c.Directory.Locations(c.Operator); err != nil || len(locations) != 2 {
		t.Errorf("locations: %v, %v", locations, err)
	}
	version := putInRegions(c, c.AddImage(), 1, "north")
	_, err := c.Usage.Estimate(c.Operator, version.Ref, func(v *gallery.ImageVersion) error {
		v.Publishing.TargetRegions = append(v.Publishing.TargetRegions, gallery.TargetRegion{Region: "third"})
		return nil
	}, v1.EstimateRequest{})
	if !strings.Contains(fmt.Sprint(err), "only a witness") {
		t.Errorf("an estimate for the witness's region: %v", err)
	}
}
