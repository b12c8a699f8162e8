/* account_summary.c - an account's id, login and aliases. */
#include "account_summary.h"

#include <stdlib.h>

#include "account_login.h"
#include "address.h"
#include "colleagues.h"
#include "domain.h"
#include "factors.h"
#include "guess_counts.h"
#include "import_record.h"
#include "json_values.h"
#include "registry_remote.h"
#include "rules_view.h"
#include "send_as.h"
#include "sender_lists.h"

struct summary {
	const struct config *config;
	char *user;
	struct printer *out;
};

static bool print_alias(void *arg, struct bytes alias)
{
	struct summary *s = arg;

	PRINTER_ROW(s->out, cell_text(alias));
	printer_text(s->out, "alias: %.*s\n", BYTES_FMT(alias));
	return true;
}

/* The field is null for a user whom no other server is known to have served. */
static void print_switch(const struct summary *s, const struct account *a)
{
	const bool is_switched = import_record_has_switch(a);

	if (!is_switched && import_record_source_since(a) == 0) {
		printer_field(s->out, "switched", cell_str(NULL));
		return;
	}
	printer_field(s->out, "switched", cell_bool(is_switched));
	printer_text(s->out, "imported: %s\n",
	             is_switched ? "switched" : "not switched yet, so the old server serves the user");
}

static void print_login(struct summary *s, struct registry_txn *t, const struct account *a)
{
	const char *source = json_get_text(a->record, "source");
	const char *login = account_login_hash(t, a)[0] != '\0' ? "cluster" : source[0] != '\0' ? source : NULL;
	const bool is_disabled = json_get_flag(a->record, "disabled"), is_held = json_get_flag(a->record, "held");
	const bool is_suspended = !domain_check_active(t, bytes_of(a->name), NULL);

	printer_field(s->out, "login", cell_str(login));
	printer_field(s->out, "disabled", cell_bool(is_disabled));
	printer_field(s->out, "locked", cell_bool(account_is_locked(a)));
	printer_field(s->out, "held", cell_bool(is_held));
	printer_text(s->out, "login: %s%s\n", login != NULL ? login : "not in the cluster",
	             account_is_locked(a) ? ", locked"
	             : is_disabled        ? ", disabled"
	             : is_held            ? ", held after a restore"
	                                  : "");
	if (import_record_is_locked_by_source(a))
		printer_text(s->out,
		             "disabled by: `roost user import-logins`, because the old server refuses the login\n");
	printer_field(s->out, "domain_suspended", cell_bool(is_suspended));
	if (is_suspended)
		printer_text(s->out, "domain: suspended, so the user cannot log in\n");
}

static void print_guesses(struct summary *s, struct registry_txn *t)
{
	const uint64_t count = guess_counts_published(t, guess_name_digest(s->config, bytes_of(s->user)));

	printer_field(s->out, "wrong_passwords", cell_number(count));
	if (count > 0)
		printer_text(s->out, "wrong passwords: %llu from new addresses in the last hour\n",
		             (unsigned long long)count);
}

size_t account_summary_count_factors(struct registry_txn *t, const struct config *config, const struct account *a)
{
	const struct factor_owner o = factor_owner_of(t, config, bytes_of(a->name));

	return json_array_size(factors_of(&o));
}

void account_summary_print_factors(size_t count, struct printer *out)
{
	printer_field(out, "second_factors", cell_number(count));
	if (count > 0)
		printer_text(out, "second factors: %zu; review them with `roost factor list`\n", count);
}

size_t account_summary_count_app_passwords(struct registry_txn *t, const struct account *a)
{
	struct app_password p;
	size_t count = 0;

	while (account_app_password(t, a, count, &p))
		count++;
	return count;
}

static void print_app_password_count(size_t count, struct printer *out)
{
	printer_field(out, "app_passwords", cell_number(count));
	if (count > 0)
		printer_text(out, "application passwords: %zu; review them with `roost user app-password list USER`\n",
		             count);
}

static void print_rules_of(const struct summary *s, struct registry_txn *t, const struct account *a)
{
	struct rules_view view = { 0 };

	rules_view_read(&view, t, a->id);
	rules_view_print(&view, s->config, s->out);
	rules_view_fini(&view);
}

bool account_summary_print_deputies(const char *owner, const json_t *names, struct printer *out)
{
	struct buffer text = { 0 };
	json_t *name;
	size_t i;

	jmap_json_write(&text, names);
	buffer_add_u8(&text, '\0');
	printer_field(out, "send_as", cell_json((const char *)text.p));
	buffer_fini(&text);
	json_array_foreach (names, i, name)
		printer_text(out, "may send as %s: %s\n", owner, json_string_value(name));
	return json_array_size(names) > 0;
}

static void print_deputies_of(const struct summary *s, struct registry_txn *t, const struct account *a)
{
	json_t *names = send_as_names(t, s->config, a);

	(void)account_summary_print_deputies(a->name, names, s->out);
	json_decref(names);
}

static bool print_summary(void *arg, struct registry_txn *t, struct fault *why)
{
	static const struct table_column alias_columns[] = { { .key = "address" }, { 0 } };
	struct summary *s = arg;
	const char *display_name;
	struct account a;

	(void)why;
	if (!registry_remote_account(t, s->config, s->user, &a, NULL))
		return true;
	display_name = json_get_text(a.record, "display_name");
	printer_field(s->out, "id", cell_str(a.id));
	printer_field(s->out, "state", cell_str(account_state_name(a.state)));
	printer_field(s->out, "generation", cell_number(a.generation));
	printer_field(s->out, "display_name", cell_optional(bytes_of(display_name)));
	printer_text(s->out, "account: %s\n", a.id);
	if (display_name[0] != '\0')
		printer_text(s->out, "display name: %s\n", display_name);
	printer_field(s->out, "room", cell_bool(account_is_room(&a)));
	if (account_is_room(&a))
		printer_text(s->out, "room: accepts invitations while it is free\n");
	printer_field(s->out, "hidden", cell_bool(json_get_flag(a.record, COLLEAGUES_HIDDEN)));
	if (json_get_flag(a.record, COLLEAGUES_HIDDEN))
		printer_text(s->out, "hidden: not in the domain's address book\n");
	print_login(s, t, &a);
	print_switch(s, &a);
	print_app_password_count(account_summary_count_app_passwords(t, &a), s->out);
	account_summary_print_factors(account_summary_count_factors(t, s->config, &a), s->out);
	print_guesses(s, t);
	print_rules_of(s, t, &a);
	print_deputies_of(s, t, &a);
	printer_list(s->out, "aliases", alias_columns);
	aliases_of_account(t, bytes_of(a.id), print_alias, s);
	return true;
}

bool account_summary_print(const struct config *config, struct bytes user, struct printer *out, struct fault *why)
{
	struct summary s = { .config = config, .user = bytes_to_str(user), .out = out };
	const bool ok = registry_remote_if_kept(config, print_summary, &s, NULL, why);

	free(s.user);
	return ok;
}

bool account_summary_print_senders(const json_t *rules, const char *label, struct printer *out)
{
	static const struct table_column columns[] = { { .key = "action" }, { .key = "sender" }, { 0 } };
	json_t *lists = json_object_get(rules, SENDER_LISTS_MEMBER), *value;
	const char *sender;

	printer_list(out, "senders", columns);
	json_object_foreach (lists, sender, value) {
		const char *action = sender_action_name(sender_action_of(value));

		PRINTER_ROW(out, cell_str(action), cell_str(sender));
		printer_text(out, "%s%s %s\n", label, action, sender);
	}
	return json_object_size(lists) > 0;
}
