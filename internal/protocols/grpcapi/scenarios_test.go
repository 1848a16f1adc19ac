package grpcapi

import (
	"slices"
	"strings"
	"testing"

	"github.com/metaqio/metaq/internal/testing/conformance"
)

// expressible names, by their beginnings, the scenarios whose subject passes through gRPC. The others are left out because gRPC has
//
//   - no queue locks, broadcasting, division of queues or notices of members, and one group for each client;
//   - no pull that commits or takes its filter from a heartbeat, and no pull status for a reset or a lost log;
//   - no send-backs, sends to retry topics, delay levels, templates, flags or batches that are stored whole;
//   - no choice of the queue in a send or receive, and order only as a property of the group, which the tests of FIFO groups cover;
//   - no positions, broker properties or check counts in its answers;
//   - no producer groups, and no checks for a sender without telemetry;
//   - types of topics that are always checked, which types_test.go covers;
//   - its own limits and texts for names, properties and filters, which badinput_test.go covers.
var expressible = strings.Fields(`
	C117APopped C114Retention C118Nothing C121C125Renewed C124AClientDies C132TheLast C137Wrong C113C139Each C058Long C115ATopic C126Retries C131
	ReceiptsOutlive MessagesThatAGroupMayHave WaitingPops NoWaitingPop
	APopGivesItsGroup ALargeMessageIsPopped WhatCanHaveNoRetryTopic ManySmallMessages PairsWithoutOffsets LateAcknowledgements
	PoppedMessagesWait LeftOversWait HalfAndDelayedMessagesWait ADamagedMessageHolds C077 C208
	PopsTakeTheHighest PriorityHolds AGroupFromTheEnd ThePriorityFactor SettingsSayWhereRetries

	TheUsualLimit AutomaticCreation C199C200 ABusinessKey TheWindowHasAnEnd TheSwitchIsTurned ACommitOfADuplicate
	ACompactedTopic ATopicKeepsItsMessages C072C073 C081 C084 C087 C088C216 C076C206 TheNumberOfTimers

	ATransactionIsRolledBack C100C303 C091 C094 TheNumberOfOpenTransactions WhatIsTooOld ContradictingDecisions OthersDecideForASender

	APullMakesItsGroup AnAnswerHasLimits AScanThatFindsNothing APullIsFilteredByTag C112 AScanBySQL AColdPullBySQL AWaitingPullGoesOn
	C043AnArrival C043NoArrival AllWhoWait AWaitingPullEndsWithItsTime AFilteredPullWaits ThereIsALimitToWaitingPulls AConnectionThatEnds
	AWaitingPullIsToldThatItsTopic APullWaitsThough ManyShortConnections ADelayedMessageWakes
	AnOffsetIsKept C146C213 C156C157C158 AToolTakesAnOffsetBack AGroupStartsAtTheBeginning AGroupIsNotBehindTheEnd

	AClientWithTwoConnections C013 C067TheRetryTopic`)

// failovers need replicas.
var failovers = []string{"ATransactionSurvivesItsLeader", "ACommitOfATransactionSurvives", "ASendThatDiedWithItsLeader"}

func TestScenariosOnOneNode(t *testing.T) {
	t.Parallel()
	conformance.RunOnOneNode(t, scenarioDoor, expressible...)
}

func TestScenariosThroughAFollower(t *testing.T) {
	t.Parallel()
	conformance.RunThroughFollower(t, scenarioDoor, slices.Concat(expressible, failovers)...)
}
