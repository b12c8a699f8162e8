/* autocreate.c - which mailboxes, and with which special uses and subscriptions; mailbox_op.c makes them. */
#include "autocreate.h"

#include "account_login.h"
#include "acl.h"
#include "log.h"
#include "mail_call.h"
#include "mail_metadata.h"
#include "mailbox_op.h"
#include "missing.h"
#include "policy.h"
#include "special_use.h"
#include "strict_accounts.h"
#include "user_name.h"
#include "users.h"

/* The folders are named as the user's client would, in UTF-8, whatever the namespace puts before them. */
static struct names names_of_user(const struct config *cfg, struct bytes user)
{
	struct names n = names_of(cfg, user, false);

	n.alt = n.is_utf8 = true;
	return n;
}

/* Cyrus's lists: "Sent | Old Mail". False at the end. */
static bool next_folder(struct bytes *rest, struct bytes *folder_r)
{
	while (rest->n > 0) {
		*folder_r = bytes_trim(bytes_cut(rest, '|'));
		if (folder_r->n > 0)
			return true;
	}
	return false;
}

/* The uses that xlist- keys say of FOLDER; IS_BAD_R: one is unknown. */
static unsigned uses_of(const struct config *cfg, struct bytes folder, const char **bad_r)
{
	const char *flag, *of;
	unsigned all = 0;

	*bad_r = NULL;
	for (size_t i = 0; config_family(cfg, "xlist-", i, &flag, &of); i++) {
		struct buffer word = { 0 };
		unsigned use;

		buffer_add_u8(&word, '\\');
		buffer_add_str(&word, flag);
		if (!special_use_parse(buffer_bytes(&word), &use))
			*bad_r = flag;
		else if (bytes_equal_str(folder, of))
			all |= use;
		buffer_fini(&word);
	}
	return all;
}

/* MAX includes the INBOX; 0: there is no limit. */
static bool check_folders(const struct config *cfg, const char *key, uint64_t max, struct fault *why)
{
	struct bytes rest = bytes_of(config_string(cfg, key)), folder;
	struct names n = names_of_user(cfg, BYTES_LIT("user"));
	uint64_t count = 1; /* the INBOX */
	bool ok = true;

	while (ok && next_folder(&rest, &folder)) {
		struct buffer internal = { 0 };

		if (!names_to_internal(&n, folder, &internal, NULL) ||
		    !names_is_owner(&n, buffer_bytes(&internal), n.user))
			ok = config_fault(cfg, key, why, "\"%.*s\" cannot be the name of a user's folder",
			                  BYTES_FMT(folder));
		else if (max > 0 && ++count > max)
			ok = config_fault(cfg, key, why, "names more than %llu folders%s", (unsigned long long)max - 1,
			                  max == AUTOCREATE_MAX_NEW_FOLDERS + 1
			                          ? ""
			                          : ", which is all that max_user_folders allows");
		buffer_fini(&internal);
	}
	return ok;
}

bool autocreate_check(const struct config *cfg, struct fault *why)
{
	const uint64_t max = config_number(cfg, "max_user_folders");
	const char *bad;

	(void)uses_of(cfg, BYTES_NONE, &bad);
	if (bad != NULL)
		return config_fault(cfg, "xlist-", why, "xlist-%s: there is no special use \\%s", bad, bad);
	return check_folders(cfg, "autocreate_inbox_folders", max, why) &&
	       check_folders(cfg, "autocreate_subscribe_folders", max, why) &&
	       check_folders(cfg, "new_user_folders", AUTOCREATE_MAX_NEW_FOLDERS + 1, why);
}

static bool is_listed(const struct config *cfg, struct bytes user)
{
	struct bytes first;

	return !config_word(cfg, "autocreate_users", 0, &first) ||
	       user_name_is_listed(cfg, "autocreate_users", BYTES_LIT("anyone")) ||
	       user_name_is_listed(cfg, "autocreate_users", user);
}

/* Mail can have any recipient. A restricted backend's users_file has no users, so it relies on the frontend's check. */
static bool is_somebody(const struct mail_server *s, struct bytes user, enum autocreate_cause cause)
{
	struct users_key ignored;

	if (cause == AUTOCREATE_AT_LOGIN ||
	    (cause == AUTOCREATE_FOR_FRONTENDS_MAIL && config_is_set(s->cfg, "restrict_backends")))
		return true;
	return user_name_is_listed(s->cfg, "autocreate_users", user) || account_name_has_login(s->cfg, user) ||
	       (s->users != NULL && users_lookup(s->users, user, &ignored));
}

/* Their accounts are in users_file, too. */
static bool is_server(const struct mail_server *s, struct bytes user)
{
	return bytes_equal_nocase_str(user, s->name) ||
	       bytes_equal(user, bytes_of(config_string(s->cfg, "mupdate_authname"))) ||
	       user_name_is_listed(s->cfg, "servers", user);
}

bool autocreate_is_due(const struct mail_server *s, struct bytes user, enum autocreate_cause cause)
{
	struct names n = names_of(s->cfg, user, false);
	struct buffer inbox = { 0 };
	struct mailbox m;
	struct store_view *v;
	bool is_due = false;

	if (!config_switch(s->cfg, cause == AUTOCREATE_AT_LOGIN ? "autocreate" : "autocreate_post") || user.n == 0 ||
	    !user_name_check_unreserved(s->cfg, user, NULL) || auth_is_any_admin(s->cfg, user) ||
	    auth_is_proxy(s->cfg, user) || is_server(s, user) || !is_listed(s->cfg, user) ||
	    !is_somebody(s, user, cause) || account_expects_inbox(s->cfg, user) ||
	    !strict_check_owner(s->cfg, user, NULL))
		return false;
	names_inbox(&n, user, &inbox);
	v = inbox.n <= NAMES_MAX ? store_set_view(s->stores, NULL) : NULL;
	if (v != NULL)
		is_due = store_view_mailbox(v, buffer_bytes(&inbox), &m, NULL) == STORE_NO_MAILBOX;
	store_view_close(&v);
	buffer_fini(&inbox);
	return is_due;
}

static bool is_among(const struct config *cfg, const char *key, struct bytes folder)
{
	struct bytes rest = bytes_of(config_string(cfg, key)), one;

	while (next_folder(&rest, &one)) {
		if (bytes_equal(one, folder))
			return true;
	}
	return false;
}

/* Add the user's folder, named as in the configuration. */
static void add_folder(struct mailbox_op *op, const struct names *n, struct bytes inbox, struct bytes acl,
                       struct bytes folder, unsigned special_uses, bool is_subscribed)
{
	struct buffer internal = { 0 }, text = { 0 };
	struct attribute_change use = {
		.user = n->user, .name = BYTES_LIT(METADATA_SPECIAL_USE), .is_set = true, .words_unique_below = inbox
	};
	struct attribute_changes uses = { .at = &use };

	/* Checked at the start; but with this user's name before it, it may be too long. */
	if (names_to_internal(n, folder, &internal, NULL)) {
		special_use_write(&text, special_uses);
		use.value = buffer_bytes(&text);
		uses.count = use.value.n > 0;
		mailbox_op_also_create(op, buffer_bytes(&internal), acl, &uses, is_subscribed, n->user);
	}
	buffer_fini(&internal);
	buffer_fini(&text);
}

struct autocreation {
	struct mail_call call;
	uint64_t client; /* for the log */
};

static void autocreation_ended(const struct mailbox_op *op, void *arg)
{
	struct autocreation *x = arg;

	if (mailbox_op_succeeded(op, &x->call.result.error))
		log_event(LOG_INFO, "backend.inbox.made", LOG_U64("conn", x->client),
		          LOG_BYTES("mbox", op->reserve[0].name), LOG_U64("folders", op->reserve_count - 1));
	else
		log_event(LOG_INFO, "backend.inbox.not_made", LOG_U64("conn", x->client),
		          LOG_BYTES("mbox", op->reserve[0].name),
		          LOG_STR("result", op->is_refused       ? "the directory has it elsewhere"
		                            : op->is_unreachable ? "the directory cannot be reached"
		                                                 : store_result_name(op->result)));
	mail_call_end(&x->call);
}

void autocreate_start(struct client *c, struct bytes user, mail_done_fn *done)
{
	const struct mail_user u = mail_user_of(c->shard->server, c, user, false);
	struct autocreation *x = mail_call_new(sizeof(*x), &u, done);
	struct names n = names_of_user(c->shard->server->cfg, user);
	struct bytes rest = bytes_of(config_string(c->shard->server->cfg, "autocreate_inbox_folders")), folder;
	struct mailbox_op *op = mailbox_op_new(c, autocreation_ended, x);
	struct buffer inbox = { 0 }, acl = { 0 };
	const struct config *cfg = c->shard->server->cfg;
	const char *bad;

	x->client = c->id;
	names_inbox(&n, user, &inbox);
	acl_write_default(&acl, user);
	mailbox_op_also_create(op, buffer_bytes(&inbox), buffer_bytes(&acl), NULL, true, user);
	while (next_folder(&rest, &folder))
		add_folder(op, &n, buffer_bytes(&inbox), buffer_bytes(&acl), folder, uses_of(cfg, folder, &bad),
		           is_among(cfg, "autocreate_subscribe_folders", folder));
	buffer_fini(&inbox);
	buffer_fini(&acl);
	mailbox_op_start(op);
}

/* The uses that xlist- keys give FOLDER, or else the one that has its name, unless another folder gets that. */
static unsigned default_uses(const struct config *cfg, struct bytes folder)
{
	struct bytes rest = bytes_of(config_string(cfg, "new_user_folders")), other;
	struct buffer word = { 0 };
	const char *bad;
	unsigned uses = uses_of(cfg, folder, &bad);

	if (uses != 0)
		return uses;
	buffer_add_u8(&word, '\\');
	buffer_add(&word, folder);
	if (!special_use_parse(buffer_bytes(&word), &uses))
		uses = 0;
	buffer_fini(&word);
	while (next_folder(&rest, &other))
		uses &= ~uses_of(cfg, other, &bad);
	return uses;
}

void autocreate_add_new_user(struct mailbox_op *op, struct bytes user, const struct attribute_changes *attributes)
{
	const struct config *cfg = op->server->cfg;
	const struct names n = names_of_user(cfg, user);
	const uint64_t limit = config_number(cfg, "max_user_folders");
	const uint64_t max = limit > 0 && limit <= AUTOCREATE_MAX_NEW_FOLDERS ? limit - 1 : AUTOCREATE_MAX_NEW_FOLDERS;
	struct bytes rest = bytes_of(config_string(cfg, "new_user_folders")), folder;
	struct buffer inbox = { 0 }, acl = { 0 };

	names_inbox(&n, user, &inbox);
	acl_write_default(&acl, user);
	mailbox_op_also_create(op, buffer_bytes(&inbox), buffer_bytes(&acl), attributes, true, user);
	for (uint64_t count = 0; count < max && next_folder(&rest, &folder); count++) {
		if (!bytes_equal_nocase_str(folder, "INBOX"))
			add_folder(op, &n, buffer_bytes(&inbox), buffer_bytes(&acl), folder, default_uses(cfg, folder),
			           true);
	}
	buffer_fini(&inbox);
	buffer_fini(&acl);
}
