package service

import (
	"context"

	"github.com/google/uuid"

	"loggia/api/resource"
	"loggia/cluster/pki"
	"loggia/fsm/command"
	"loggia/gallery"
)

// Deployments lists the deployments of a resource group by name. An empty group name selects those at subscription scope.
func (s *Deployments) Deployments(_ context.Context, ref gallery.GroupRef) ([]gallery.Deployment, error) {
	return values(s.o.State.View().DeploymentsOfGroup(ref)), nil
}

func (s *Deployments) Deployment(_ context.Context, ref gallery.DeploymentRef) (gallery.Deployment, error) {
	return found(s.o.State.View().Deployment(ref), "get deployment", ref.Name)
}

// DeploymentInput decrypts the input of a running deployment.
func (s *Deployments) DeploymentInput(_ context.Context, d gallery.Deployment) ([]byte, error) {
	return pki.OpenDeployment(string(d.Run), d.Input, s.o.ClusterSecret)
}

// StartDeployment stores a deployment for the leader to run. It encrypts d.Input.
func (s *Deployments) StartDeployment(ctx context.Context, d gallery.Deployment) error {
	sealed, err := pki.SealDeployment(string(d.Run), d.Input, s.o.ClusterSecret)
	if err != nil {
		return err
	}
	c := &command.DeploymentStart{Ref: d.Ref, Run: d.Run}
	if c.Input, err = s.stageDocument(ctx, sealed); err != nil {
		return err
	}
	if c.Template, err = s.stageDocument(ctx, d.Template); err != nil {
		return err
	}
	if c.Report, err = s.stageDocument(ctx, d.Report); err != nil {
		return err
	}
	_, err = s.propose(ctx, c)
	return err
}

// ReportDeployment stores the State and the Report of a run.
func (s *Deployments) ReportDeployment(ctx context.Context, d gallery.Deployment) error {
	report, err := s.stageDocument(ctx, d.Report)
	if err == nil {
		_, err = s.propose(ctx, &command.DeploymentReport{Ref: d.Ref, Run: d.Run, State: d.State, Report: report})
	}
	return err
}

// CancelDeployment stops a running deployment. The resources that it has written stay.
func (s *Deployments) CancelDeployment(ctx context.Context, ref gallery.DeploymentRef) error {
	_, err := s.propose(ctx, &command.DeploymentCancel{Ref: ref})
	return err
}

// DeleteDeployment removes a finished deployment from the history.
func (s *Deployments) DeleteDeployment(ctx context.Context, ref gallery.DeploymentRef) error {
	_, err := s.propose(ctx, &command.DeploymentDelete{Ref: ref})
	return err
}

// stageDocument commits the beginning of a large document, until the rest fits into a command beside two others.
func (s *Deployments) stageDocument(ctx context.Context, data []byte) (command.Document, error) {
	const inline = command.MaxSize / 4
	if len(data) > gallery.MaxDeploymentDocument {
		return command.Document{}, errorf(gallery.ErrInvalid,
			"The deployment takes %d KiB after compression, and the limit is %d KiB. Split the template.",
			len(data)>>10, gallery.MaxDeploymentDocument>>10)
	}
	caller := resource.CallerOf(ctx)
	caller.RequestID = "" // it belongs to the final command
	d := command.Document{ID: uuid.NewString()}
	for ; len(data)-d.Offset > inline; d.Offset += len(d.Data) {
		d.Data = data[d.Offset:min(d.Offset+3*inline, len(data))]
		if _, err := s.propose(resource.WithCaller(ctx, caller), &command.DeploymentStage{Document: d}); err != nil {
			return d, err
		}
	}
	d.Data = data[d.Offset:]
	return d, nil
}
