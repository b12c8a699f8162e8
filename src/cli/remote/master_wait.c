/* master_wait.c - without a policy, commands wait. */
#include "master_wait.h"

static master_wait_fn *wait_policy;
static void *wait_policy_arg;

void master_wait_set_policy(master_wait_fn *fn, void *arg)
{
	wait_policy = fn;
	wait_policy_arg = arg;
}

bool master_wait_is_allowed(struct bytes server)
{
	return wait_policy == NULL || wait_policy(wait_policy_arg, server);
}
