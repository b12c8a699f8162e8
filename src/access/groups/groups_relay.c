/* groups_relay.c - a frontend's source of groups and canonical names if its login process has the password for LDAP. */
#include "groups_private.h"
#include "login_channel.h"

#define RELAYED_GROUPS_MS 60000 /* the login process applies the time-outs of LDAP */

static bool ask_for_groups(enum groups_question question, struct bytes user, struct bytes key, struct buffer *names,
                           struct fault *why)
{
	const struct login_message request = { .kind = WIRE_GROUPS, .code = question, .name = user, .account = key };
	struct login_message answer;
	struct buffer in = { 0 };
	bool ok = login_channel_ask(&request, RELAYED_GROUPS_MS, &in, &answer, why);

	if (ok) {
		buffer_add(names, answer.data);
		ok = answer.count == FAULT_NONE ||
		     fault_set(why, (enum fault_kind)answer.count, "%.*s", BYTES_FMT(answer.detail));
	} else {
		why->kind = FAULT_TRANSIENT;
	}
	buffer_fini(&in);
	return ok;
}

static bool find_relayed_bound(void *own, struct bytes user, struct bytes key, struct buffer *names, struct fault *why)
{
	return ask_for_groups(ASK_GROUPS, user, key, names, why);
}

static bool find_relayed_groups(void *own, struct bytes user, struct buffer *names, struct fault *why)
{
	return ask_for_groups(ASK_GROUPS, user, BYTES_NONE, names, why);
}

static bool find_relayed_name(void *own, struct bytes user, struct buffer *name, struct fault *why)
{
	return ask_for_groups(ASK_CANONICAL_NAME, user, BYTES_NONE, name, why);
}

static bool is_relayed_source_up(void *own)
{
	struct buffer nothing = { 0 };
	const bool is_up = ask_for_groups(ASK_IS_UP, BYTES_NONE, BYTES_NONE, &nothing, &(struct fault){ 0 });

	buffer_fini(&nothing);
	return is_up;
}

static const struct groups_source relayed_names = {
	.name = "LDAP (logins)", .find = find_relayed_name, .is_up = is_relayed_source_up, .is_for_logins = true
};

const struct groups_source groups_relayed = { .name = "LDAP",
	                                      .find = find_relayed_groups,
	                                      .find_bound = find_relayed_bound,
	                                      .is_up = is_relayed_source_up,
	                                      .names = &relayed_names };
