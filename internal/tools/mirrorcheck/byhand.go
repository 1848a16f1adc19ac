package mirrorcheck

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// listWorkByHand notes what the source has and the mirror does not copy. A user who may mirror need not be allowed to list these things,
// so a failure is a note too.
func (r *run) listWorkByHand(ctx context.Context) {
	for key, list := range map[kmsg.Key]func(context.Context) error{
		kmsg.ListTransactions: r.listTransactions, kmsg.DescribeACLs: r.listACLs, kmsg.DescribeUserSCRAMCredentials: r.listUsers,
		kmsg.DescribeClientQuotas: r.listQuotas,
	} {
		if !r.Source.serves[key] {
			continue
		}
		if err := list(ctx); err != nil && !errors.Is(err, kerr.SecurityDisabled) && !errors.Is(err, kerr.UnsupportedVersion) {
			r.find(Note, KindCluster, "", "not examined: %v", err)
		}
	}
	if r.Source.serves[kmsg.EndTxn] && !r.Source.serves[kmsg.ListTransactions] && !r.Target.serves[kmsg.EndTxn] {
		r.find(Note, KindCluster, "", "the target has no transactions, and the source is too old to list its transactional IDs")
	}
}

func (r *run) listTransactions(ctx context.Context) error {
	if r.Target.serves[kmsg.EndTxn] {
		return nil
	}
	request := kmsg.NewPtrListTransactionsRequest()
	return ask(ctx, r.Source, "list the transactional IDs", request, func(list *kmsg.ListTransactionsResponse) error {
		if err := kerr.ErrorForCode(list.ErrorCode); err != nil {
			return err
		}
		for _, t := range list.TransactionStates {
			r.find(Note, KindTransaction, t.TransactionalID, "the target has no transactions: this producer has to do without them, or stay")
		}
		return nil
	})
}

func (r *run) listACLs(ctx context.Context) error {
	request := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny,
		PermissionType: kmsg.ACLPermissionTypeAny,
	}
	return ask(ctx, r.Source, "list the ACLs", request, func(list *kmsg.DescribeACLsResponse) error {
		if err := kerr.ErrorForCode(list.ErrorCode); err != nil {
			return err
		}
		resources := map[string][]string{}
		for _, resource := range list.Resources {
			name := resource.ResourceType.String() + " " + resource.ResourceName
			if resource.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed {
				name += "*"
			}
			seen := map[string]bool{}
			for _, acl := range resource.ACLs {
				if !seen[acl.Principal] {
					resources[acl.Principal], seen[acl.Principal] = append(resources[acl.Principal], name), true
				}
			}
		}
		for principal, names := range resources {
			r.find(Note, KindUser, principal, "its ACLs are not copied; they are for %s", someOf(names))
		}
		return nil
	})
}

func (r *run) listUsers(ctx context.Context) error {
	request := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	return ask(ctx, r.Source, "list the users", request, func(list *kmsg.DescribeUserSCRAMCredentialsResponse) error {
		if err := kerr.ErrorForCode(list.ErrorCode); err != nil {
			return err
		}
		for _, user := range list.Results {
			r.find(Note, KindUser, "User:"+user.User, "its password is not copied")
		}
		return nil
	})
}

func (r *run) listQuotas(ctx context.Context) error {
	request := kmsg.NewPtrDescribeClientQuotasRequest()
	return ask(ctx, r.Source, "list the quotas", request, func(list *kmsg.DescribeClientQuotasResponse) error {
		if err := kerr.ErrorForCode(list.ErrorCode); err != nil {
			return err
		}
		if len(list.Entries) > 0 {
			r.find(Note, KindCluster, "", "quotas are not copied, and the source has %d", len(list.Entries))
		}
		return nil
	})
}
