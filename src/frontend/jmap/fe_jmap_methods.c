/* fe_jmap_methods.c - the methods that the frontend runs, because they need no account or more than one. */
#include <string.h>

#include "fe_jmap_copy.h"
#include "fe_jmap.h"

static void echo_arguments(struct fe_jmap_invocation *i)
{
	fe_jmap_respond(i, NULL, json_incref(i->arguments));
	fe_jmap_finish(i);
}

/* A user's principal has the id of their account. The argument replaces one that the client may have sent. */
static void forward_with_owned_accounts(struct fe_jmap_invocation *i)
{
	json_t *owners = json_object();

	for (size_t n = 0; n < i->accounts->count; n++) {
		const struct fe_call_account *a = &i->accounts->at[n];

		if (!a->is_shared)
			(void)json_object_set_new(owners, a->id,
			                          json_pack("{s:o}", a->id, fe_jmap_describe_account(i->user, a)));
	}
	(void)json_object_set_new(i->arguments, JMAP_OWNED_ACCOUNTS, owners);
	fe_jmap_forward(i);
}

static const struct {
	const char *name;
	fe_jmap_method_fn *run;
} own_methods[] = {
	{ "Blob/copy", fe_jmap_copy_blobs },
	{ "ContactCard/copy", fe_jmap_copy_cards },
	{ "Core/echo", echo_arguments },
	{ "Email/copy", fe_jmap_copy_emails },
	{ "Principal/get", forward_with_owned_accounts },
	{ "Principal/changes", forward_with_owned_accounts },
	{ "Principal/query", forward_with_owned_accounts },
	{ "Principal/queryChanges", forward_with_owned_accounts },
	{ "Principal/set", forward_with_owned_accounts },
};

fe_jmap_method_fn *fe_jmap_own_method(const char *name)
{
	for (size_t i = 0; i < sizeof(own_methods) / sizeof(own_methods[0]); i++) {
		if (strcmp(own_methods[i].name, name) == 0)
			return own_methods[i].run;
	}
	return NULL;
}
