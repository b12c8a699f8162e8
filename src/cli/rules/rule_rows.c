/* rule_rows.c - reads the scope from the options, and collects and prints rules. */
#include "rule_rows.h"

#include <stdio.h>
#include <stdlib.h>

#include "address.h"
#include "arena_grow.h"
#include "daemon_features.h"
#include "domain.h"
#include "mupdate_client.h"
#include "registry_remote.h"

bool rule_check_feature(const struct config *config, const char *feature, const char *what, struct fault *why)
{
	if (!daemon_features_check(config, feature, what, why))
		return false;
	return daemon_features_check_directory(config, MUPDATE_LEVEL_RULES, what, why);
}

bool rule_check_daemons(const struct config *config, struct fault *why)
{
	return rule_check_feature(config, NAMING_KNOWS_MAIL_RULES, "the site or a domain can have rules", why);
}

bool rule_scope_find_domain(const struct args *a, struct registry_txn *t, const char *domain,
                            struct rule_scope *scope_r, struct fault *why)
{
	struct buffer name = { 0 };
	const json_t *record;

	if (!domain_normalize(bytes_of(domain), &name, why))
		return false;
	*scope_r = (struct rule_scope){ .kind = SCOPE_OF_DOMAIN, .name = arena_adopt(a->arena, &name) };
	record = registry_get(t, DOMAIN_RECORDS, scope_r->name);
	if (record == NULL && !address_domain_is_ours(t, a->config, scope_r->name))
		return fault_set(why, FAULT_CLIENT, "there is no domain %.*s", BYTES_FMT(scope_r->name));
	if (domain_state_of(record) == DOMAIN_DELETING)
		return fault_set(why, FAULT_CLIENT, "the domain %.*s is being deleted", BYTES_FMT(scope_r->name));
	return true;
}

bool rule_scope_find(const struct args *a, struct registry_txn *t, struct rule_scope *scope_r, struct fault *why)
{
	struct account account;

	if (args_has(a, "--domain"))
		return rule_scope_find_domain(a, t, args_text(a, "--domain"), scope_r, why);
	if (!args_has(a, "--user")) {
		*scope_r = (struct rule_scope){ .kind = args_has(a, "--site") ? SCOPE_OF_SITE : SCOPE_OF_ALL,
			                        .name = BYTES_LIT(SITE_SCOPE) };
		return true;
	}
	if (!registry_remote_account(t, a->config, args_text(a, "--user"), &account, why))
		return false;
	*scope_r = (struct rule_scope){ SCOPE_OF_USER, arena_copy(a->arena, bytes_of(account.name)),
		                        arena_copy(a->arena, bytes_of(account.id)) };
	return true;
}

void rule_rows_add_sender(struct rule_rows *rows, const struct rule_scope *scope, struct bytes entry,
                          const struct sender_rule *rule)
{
	struct arena *a = rows->args->arena;
	struct rule_row row = { .scope = *scope, .action = rule->action, .value = arena_copy(a, entry) };

	if (json_array_size(rule->networks) > 0)
		row.networks = command_keep_json(rows->args, json_deep_copy(rule->networks));
	rows->at = arena_grow(a, rows->at, rows->count, &rows->cap, sizeof(*rows->at));
	rows->at[rows->count++] = row;
}

void rule_rows_add_kind(struct rule_rows *rows, const struct rule_scope *scope, struct bytes kind)
{
	rule_rows_add_sender(rows, scope, kind, &(struct sender_rule){ .action = SENDER_UNLISTED });
}

static void print_rule_row(struct printer *out, const struct rule_row *row)
{
	static const char *const scopes[] = {
		[SCOPE_OF_SITE] = "site", [SCOPE_OF_DOMAIN] = "domain", [SCOPE_OF_USER] = "user"
	};
	const struct bytes owner = row->scope.kind == SCOPE_OF_SITE ? BYTES_NONE : row->scope.name;
	char *networks = row->networks != NULL ? json_dumps(row->networks, JSON_COMPACT) : NULL;
	struct buffer shown = { 0 };

	buffer_add(&shown, row->value);
	for (size_t i = 0; i < json_array_size(row->networks); i++)
		buffer_addf(&shown, "%s%s", i == 0 ? " from " : ", ",
		            json_string_value(json_array_get(row->networks, i)));
	if (row->no_effect != NULL)
		buffer_add_str(&shown, " (no effect)");
	PRINTER_ROW(out, cell_str(scopes[row->scope.kind]), cell_optional(owner),
	            cell_text(owner.n > 0 ? owner : BYTES_LIT("the site")),
	            cell_str(row->action == SENDER_UNLISTED ? "refuse" : sender_action_name(row->action)),
	            cell_text(row->value), cell_text(buffer_bytes(&shown)),
	            cell_json(networks != NULL ? networks : "[]"), cell_str(row->no_effect),
	            cell_str(row->last_client));
	buffer_fini(&shown);
	free(networks);
}

void rule_rows_print(const struct rule_rows *rows)
{
	static const struct table_column columns[] = {
		{ .key = "scope" },
		{ .key = "owner" },
		{ .heading = "FOR", .width = -24 },
		{ .key = "action", .heading = "ACTION", .width = -6, .has_gap = true },
		{ .key = "value" },
		{ .heading = "SENDER OR ATTACHMENT", .has_gap = true },
		{ .key = "networks" },
		{ .key = "no_effect" },
		{ .key = "last_client" },
		{ 0 },
	};

	printer_list(rows->args->out, "rules", columns);
	for (size_t i = 0; i < rows->count; i++)
		print_rule_row(rows->args->out, &rows->at[i]);
	rule_rows_print_warnings(rows);
}

void rule_rows_print_warnings(const struct rule_rows *rows)
{
	const char *previous = NULL;

	for (const struct rule_row *row = rows->at; row < rows->at + rows->count; row++) {
		if (row->no_effect == NULL || row->no_effect == previous)
			continue;
		previous = row->no_effect;
		if (!rows->args->out->is_json)
			(void)fprintf(stderr, "warning: %.*s: %s\n", BYTES_FMT(row->value), row->no_effect);
	}
}
