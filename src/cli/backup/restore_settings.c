/* restore_settings.c - the administrator sets quotas; subscriptions can only be set in the user's name. */
#include "restore_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "imap_writer.h"

/* Send "WORD mailbox" and REST. */
static bool send_for_mailbox(struct imap_client *to, const struct names *names, const char *word, struct bytes internal,
                             struct bytes rest, struct fault *why)
{
	struct buffer command = { 0 }, name = { 0 };
	bool ok;

	names_to_external(names, internal, &name);
	buffer_addf(&command, "%s ", word);
	imap_write_string(&command, buffer_bytes(&name), true);
	buffer_add(&command, rest);
	ok = imap_client_run(to, buffer_bytes(&command), NULL, NULL, why);
	buffer_fini(&command);
	buffer_fini(&name);
	return ok;
}

static bool restore_quota(struct imap_client *to, const struct names *names, struct store_view *v, struct bytes root,
                          struct fault *why)
{
	static const char *const resources[QUOTA_RESOURCES] = { "STORAGE", "MESSAGE", "MAILBOX" };
	struct buffer limits = { 0 };
	const char *space = "";
	struct quota q;
	const enum store_result result = store_view_quota(v, root, &q, why);
	bool ok;

	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX;
	if (send_for_mailbox(to, names, "GETQUOTA", root, BYTES_NONE, why))
		return true;
	buffer_add_str(&limits, " (");
	for (size_t i = 0; i < QUOTA_RESOURCES; i++) {
		if (!q.limits.is_limited[i])
			continue;
		buffer_addf(&limits, "%s%s %llu", space, resources[i], (unsigned long long)q.limits.limit[i]);
		space = " ";
	}
	buffer_add_u8(&limits, ')');
	ok = strstr(why->what, "[NONEXISTENT]") != NULL &&
	     send_for_mailbox(to, names, "SETQUOTA", root, buffer_bytes(&limits), why);
	if (ok)
		(void)printf("%.*s: quota restored%.*s\n", BYTES_FMT(root), BYTES_FMT(buffer_bytes(&limits)));
	buffer_fini(&limits);
	return ok || fault_context(why, "the quota of %.*s was not restored", BYTES_FMT(root));
}

bool restore_quotas(struct imap_client *to, const struct names *names, struct store_view *v, struct bytes root,
                    struct fault *why)
{
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	bool ok = true;

	for (store_view_names(v, root, &it); ok && view_names_next(&it, &name, &id);) {
		if (names_is_in_tree(name, root))
			ok = restore_quota(to, names, v, name, why);
	}
	view_names_end(&it);
	return ok && (it.result == STORE_OK || fault_set(why, FAULT_OPERATOR, "the backup's mailboxes cannot be read"));
}

struct subscriber {
	struct names names;
	bool has_subscriptions;
};

static void note_subscriber(void *arg, struct bytes line)
{
	struct subscriber *s = arg;

	if (bytes_starts_nocase(line, BYTES_LIT("* NAMESPACE ")))
		s->names.alt = bytes_starts_nocase(line, BYTES_LIT("* NAMESPACE ((\"\" "));
	else if (bytes_starts_nocase(line, BYTES_LIT("* LSUB ")))
		s->has_subscriptions = true;
}

/* NAME is the first subscription, and IT has the others. */
static bool subscribe_as(const struct services *at, const struct names *names, const char *user,
                         struct view_subscriptions *it, struct bytes name, struct fault *why)
{
	struct imap_client *to = imap_admin_new(names->config, at, why);
	struct subscriber s = { .names = *names };
	size_t count = 0;
	bool ok;

	if (to == NULL)
		return false;
	s.names.is_admin = false;
	s.names.user = bytes_of(user);
	imap_client_act_as(to, user);
	ok = imap_client_run(to, BYTES_LIT("NAMESPACE"), note_subscriber, &s, why) &&
	     imap_client_run(to, BYTES_LIT("LSUB \"\" *"), note_subscriber, &s, why);
	for (bool has_next = !s.has_subscriptions; ok && has_next; has_next = view_subscriptions_next(it, &name)) {
		ok = send_for_mailbox(to, &s.names, "SUBSCRIBE", name, BYTES_NONE, why);
		count += ok;
	}
	if (count > 0)
		(void)printf("%s: %zu subscriptions restored\n", user, count);
	imap_client_free(&to);
	return ok;
}

bool restore_subscriptions(const struct services *at, const struct names *names, struct store_view *v,
                           struct bytes inbox, struct fault *why)
{
	struct view_subscriptions it;
	struct buffer owner = { 0 };
	struct bytes name;
	char *user;
	bool ok;

	(void)names_owner(names, inbox, &owner);
	user = bytes_to_str(buffer_bytes(&owner));
	store_view_subscriptions(v, bytes_of(user), &it);
	ok = !view_subscriptions_next(&it, &name) || subscribe_as(at, names, user, &it, name, why);
	view_subscriptions_end(&it);
	if (ok && it.result != STORE_OK)
		ok = fault_set(why, FAULT_OPERATOR, "the backup cannot be read");
	free(user);
	buffer_fini(&owner);
	return ok || fault_context(why, "the mail is restored, but the subscriptions are not");
}
