// This file answers the routers' questions about their sessions' locks and user variables.

package routers

import (
	"context"
	"time"

	"ha/api/routing"
)

// surveyTimeout limits the queries of one survey.
const surveyTimeout = 3 * time.Second

// answerSurveys runs one survey at a time, so that routers never occupy more than one of the agent's sessions. A
// survey answers all routers that asked before it began.
func (s *Service) answerSurveys(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.surveys:
		}
		var combined routing.SurveyRequest
		waiting := map[*router]uint64{}
		for _, r := range s.all() {
			if request := r.takeSurveyRequest(); request.ID != 0 {
				waiting[r] = request.ID
				combined.Add(request)
			}
		}
		if len(waiting) == 0 {
			continue
		}
		answer := s.survey(ctx, combined.Sessions)
		for r, id := range waiting {
			answer.ID = id
			r.queueSurvey(answer)
		}
	}
}

func (s *Service) survey(ctx context.Context, sessions []uint32) routing.Survey {
	n := s.env.Node()
	if n == nil || n.Admin == nil {
		return routing.Survey{Err: "the agent has no mysqld, or is still starting"}
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	found, err := n.Admin.Primary.SurveySessions(ctx, sessions...)
	if err != nil {
		return routing.Survey{Err: err.Error()}
	}
	return routing.Survey{Locks: found.Locks, Variables: found.Variables}
}
