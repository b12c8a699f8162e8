/* cmd_user_source.c - `roost user lookup NAME` and `roost user rebind`: users who live in LDAP or SQL. */
#include <stdio.h>
#include <string.h>

#include "command.h"
#include "registry_remote.h"
#include "source_account.h"
#include "source_driver.h"

#define REBIND_BATCH (REGISTRY_MAX_KEYS / 2)

struct entry_lookup {
	const struct config *config;
	const struct source_driver *driver;
	struct source_entry login, address; /* the answers for the name as a login and as an address */
	const struct source_entry *entry;   /* the first of them that is a user */
	struct source_list groups;
	enum source_binding binding;
	char account[REGISTRY_MAX_KEY + 1];
	struct fault conflict;
};

static bool fetch_user_and_address(struct entry_lookup *l, struct bytes name, struct fault *why)
{
	void *connection = l->driver->open(l->config);
	bool ok = source_fetch(l->config, connection,
	                       &(struct source_query){ .subject = SOURCE_ABOUT_USER, .name = name }, &l->login, why) &&
	          source_fetch(l->config, connection,
	                       &(struct source_query){ .subject = SOURCE_ABOUT_ADDRESS, .name = name }, &l->address,
	                       why);

	l->entry = l->login.name != NULL ? &l->login : &l->address;
	if (ok && l->entry->name != NULL && l->driver->find_groups != NULL)
		ok = l->driver->find_groups(connection, bytes_of(l->entry->name), &l->groups, why);
	l->driver->close(connection);
	return ok;
}

static bool find_entry_account(void *arg, struct registry_txn *t, struct fault *why)
{
	struct entry_lookup *l = arg;
	struct account a;

	(void)why;
	l->binding = source_account_find(t, l->config, l->driver->name, l->entry, &a, &l->conflict);
	(void)snprintf(l->account, sizeof(l->account), "%s", l->binding == BINDING_NO_ACCOUNT ? "" : a.name);
	return true;
}

static void print_entry_field(struct printer *p, const char *key, const char *label, const char *value)
{
	printer_field(p, key, cell_str(value));
	if (value != NULL)
		printer_text(p, "%-14s%s\n", label, value);
}

static void print_entry_list(struct printer *p, const char *key, const char *label, const struct source_list *list)
{
	static const struct table_column columns[] = { { .key = "name" }, { 0 } };

	printer_list(p, key, columns);
	for (size_t i = 0; i < list->count; i++) {
		PRINTER_ROW(p, cell_str(list->at[i]));
		printer_text(p, "%-14s%s\n", i == 0 ? label : "", list->at[i]);
	}
}

static void print_entry_account(struct printer *p, struct entry_lookup *l)
{
	static const char *const words[] = { [BINDING_NO_ACCOUNT] = "none",
		                             [BINDING_OPEN] = "open",
		                             [BINDING_MADE] = "bound",
		                             [BINDING_CONFLICT] = "conflict" };
	struct fault why;
	const bool is_known = registry_remote_once(l->config, find_entry_account, l, &why);

	printer_field(p, "binding", cell_str(is_known ? words[l->binding] : NULL));
	printer_field(p, "account", cell_optional(bytes_of(l->account)));
	if (!is_known)
		printer_text(p, "account:      unknown: %s\n", why.what);
	else if (l->binding == BINDING_NO_ACCOUNT)
		printer_text(p, "account:      none until the first login or message\n");
	else if (l->binding == BINDING_CONFLICT)
		printer_text(p, "account:      %s\n", l->conflict.what);
	else
		printer_text(p, "account:      %s%s\n", l->account,
		             l->binding == BINDING_OPEN ? ", not bound to this entry" : "");
}

static void print_entry_user(struct printer *p, struct entry_lookup *l)
{
	const struct source_entry *e = l->entry;

	print_entry_field(p, "name", "name:", e->name);
	print_entry_field(p, "key", "key:", e->key);
	print_entry_field(p, "display_name", "display name:", e->display_name);
	print_entry_field(p, "login", "login:",
	                  e->is_disabled   ? "disabled"
	                  : e == &l->login ? "yes"
	                                   : "not by this name");
	if (e->disabled_by != NULL)
		print_entry_field(p, "disabled_by", "disabled by:", e->disabled_by);
	printer_field(p, "quota_kb", e->has_quota ? cell_number(e->quota_kb) : cell_str(NULL));
	if (e->quota_kb > 0)
		printer_text(p, "quota:        %llu KiB\n", (unsigned long long)e->quota_kb);
	print_entry_list(p, "addresses", "addresses:", &e->addresses);
	print_entry_list(p, "groups", "groups:", &l->groups);
	print_entry_account(p, l);
}

static bool run_user_lookup(const struct args *a, struct fault *why)
{
	struct entry_lookup l = { .config = a->config, .driver = source_driver_of(a->config) };
	bool ok = source_check_config(a->config, why);

	if (ok && l.driver == NULL)
		ok = config_fault(a->config, "account_source", why,
		                  "is not set; use the configuration of a frontend that has it");
	ok = ok && fetch_user_and_address(&l, bytes_of(a->operands[0]), why);
	if (ok && !source_entry_exists(l.entry))
		ok = fault_set(why, FAULT_CLIENT, "the source has no user or address %s", a->operands[0]);
	if (ok && l.entry->name != NULL)
		print_entry_user(a->out, &l);
	if (ok) {
		print_entry_field(a->out, "mailbox", "delivers to:", l.address.only_forwards ? NULL : l.address.name);
		print_entry_list(a->out, "targets", "forwards to:", &l.address.targets);
	}
	source_entry_fini(&l.address);
	source_entry_fini(&l.login);
	source_list_fini(&l.groups);
	return ok;
}

/* ---- rebind ---- */

struct rebinding {
	const struct args *args;
	char ids[REBIND_BATCH][ACCOUNT_ID_LENGTH + 1];
	char after[ACCOUNT_ID_LENGTH + 1];
	size_t listed, count;
};

static bool unbind_named(void *arg, struct registry_txn *t, struct fault *why)
{
	struct rebinding *r = arg;
	struct account a;

	if (!registry_remote_account(t, r->args->config, r->args->operands[0], &a, why))
		return false;
	if (!source_account_is_bound(&a))
		return fault_set(why, FAULT_CLIENT, "%s is not bound to an entry in LDAP or SQL", a.name);
	source_account_unbind(t, &a);
	r->count = 1;
	return true;
}

static bool collect_bound(void *arg, struct bytes id, const json_t *record)
{
	struct rebinding *r = arg;
	struct account a;

	account_from_record("", record, &a);
	if (a.state != ACCOUNT_DELETED && source_account_is_bound(&a))
		(void)snprintf(r->ids[r->listed++], sizeof(r->ids[0]), "%.*s", BYTES_FMT(id));
	return r->listed < REBIND_BATCH;
}

static bool unbind_batch(void *arg, struct registry_txn *t, struct fault *why)
{
	struct rebinding *r = arg;
	struct account a;

	r->listed = 0;
	registry_list(t, ACCOUNT_RECORDS, BYTES_NONE, bytes_of(r->after), collect_bound, r);
	for (size_t i = 0; i < r->listed; i++) {
		if (!account_by_id(t, bytes_of(r->ids[i]), &a))
			continue;
		/* Its user would get an empty account, and the next person with its name would get the mail. */
		if (source_account_entry_name(&a)[0] != '\0')
			return fault_set(
				why, FAULT_CLIENT,
				"the entry of %s has another name: run `roost user rename %s %s`, and repeat this command",
				a.name, a.name, source_account_entry_name(&a));
		source_account_unbind(t, &a);
	}
	return true;
}

static bool unbind_all(struct rebinding *r, struct fault *why)
{
	struct registry_remote *remote = registry_remote_open(r->args->config, NULL, why);
	bool ok = remote != NULL;

	while (ok && (ok = registry_remote_run(remote, unbind_batch, r, why)) && r->listed > 0) {
		r->count += r->listed;
		memcpy(r->after, r->ids[r->listed - 1], sizeof(r->after));
	}
	registry_remote_close(&remote);
	return ok;
}

static bool run_user_rebind(const struct args *a, struct fault *why)
{
	struct rebinding r = { .args = a };

	if (!(a->count == 0 ? unbind_all(&r, why) : registry_remote_once(a->config, unbind_named, &r, why)))
		return false;
	printer_field(a->out, "accounts", cell_number(r.count));
	if (a->count == 0)
		printer_text(a->out, "Accounts that will be bound to the entry of their name at its next use: %zu\n",
		             r.count);
	else
		printer_text(a->out, "%s will be bound to the entry of that name at its next use.\n", a->operands[0]);
	return true;
}

/* clang-format off */
const struct cli_command roost_user_lookup = {
	.name = "user lookup",
	.summary = "Show what LDAP or SQL has for a user or an address",
	.operands = "NAME",
	.description = "Queries the `account_source` of a frontend's configuration, without the cache, and prints "
	               "the entry and its account. It changes nothing. See ldap-and-sql.md.",
	.example = "roost user lookup fred@example.org",
	.options = OPTIONS(OPTION_JSON, OPTION_CONFIG),
	.config = INSTALLED_ACCOUNTS,
	.effect = COMMAND_SHOWS,
	.run = run_user_lookup,
};

const struct cli_command roost_user_rebind = {
	.name = "user rebind",
	.summary = "Give an account to a new entry in LDAP or SQL",
	.operands = "[NAME]",
	.description = "Removes the binding between an account and its entry. The entry that has the account's name "
	               "then gets the account and all its mail. Use it when the same person's entry was deleted and "
	               "created again.",
	.example = "roost user rebind fred",
	.options = OPTIONS(
		{ .name = "--all", .help = "Do this for all accounts, after a change of the source or of all its keys." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = args_check_name_or_all,
	.run = run_user_rebind,
};
/* clang-format on */
