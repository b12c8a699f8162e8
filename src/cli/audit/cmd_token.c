/* cmd_token.c - `roost token`: the tokens with which programs use the API. */
#include <stdlib.h>
#include <string.h>

#include "api_token.h"
#include "clock.h"
#include "command.h"
#include "confirmation.h"
#include "domain.h"
#include "policy.h"
#include "registry_remote.h"

#define MAX_TOKEN_DAYS 3650

struct token_command {
	const struct args *args;
	struct api_token token;
	char *secret;
};

static bool store_token(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct token_command *c = arg;

	return api_token_create(t, c->args->config, &c->token, c->secret, why);
}

/* A daemon's configuration names its own account, and a token of that account would open nothing. */
static bool check_token_owner(const struct config *config, const char *owner, struct fault *why)
{
	return !auth_is_daemon(config, bytes_of(owner)) || auth_is_admin(config, bytes_of(owner)) ||
	       fault_set(why, FAULT_CLIENT, "%s is not an administrator; name the token's owner with --owner", owner);
}

static bool run_token_create(const struct args *a, struct fault *why)
{
	const uint64_t days = args_number(a, "--days", 0);
	const char *given_domain = args_text(a, "--domain"), *owner = args_text(a, "--owner");
	struct token_command c = { .args = a, .secret = api_token_new_secret() };
	struct buffer scopes = { 0 }, domain = { 0 };
	bool ok = given_domain == NULL || domain_normalize(bytes_of(given_domain), &domain, why);

	for (size_t i = 1; i < a->count; i++)
		buffer_addf(&scopes, "%s%s", i > 1 ? " " : "", a->operands[i]);
	c.token = (struct api_token){ .name = a->operands[0],
		                      .owner = owner != NULL ? owner : config_string(a->config, "mupdate_authname"),
		                      .scopes = arena_adopt_str(a->arena, &scopes),
		                      .domain = given_domain != NULL ? arena_adopt_str(a->arena, &domain) : NULL,
		                      .expires = days > 0 ? clock_wall_s() + (int64_t)days * 86400 : 0 };
	ok = ok && check_token_owner(a->config, c.token.owner, why) &&
	     registry_remote_once(a->config, store_token, &c, why);
	if (ok) {
		printer_field(a->out, "id", cell_text(api_token_id(bytes_of(c.secret))));
		printer_field(a->out, "secret", cell_str(c.secret));
		printer_text(a->out, "%s\n", c.secret);
	}
	free(c.secret);
	return ok;
}

static struct cell token_time(uint64_t seconds)
{
	return seconds != 0 ? cell_time((int64_t)seconds) : cell_str(NULL);
}

struct token_listing {
	struct printer *out;
	struct registry_txn *t;
};

static bool print_token(void *arg, struct bytes id, const json_t *record)
{
	const struct token_listing *l = arg;

	PRINTER_ROW(l->out, cell_text(id), cell_str(json_get_text(record, "name")),
	            cell_str(json_get_text(record, "owner")),
	            cell_str(json_string_value(json_object_get(record, "domain"))),
	            token_time(json_get_number(record, "created")), token_time(api_token_expiry(l->t, record)),
	            cell_str(json_get_text(record, "scopes")));
	return true;
}

static bool print_tokens(void *out, struct registry_txn *t, struct fault *why)
{
	static const struct table_column columns[] = { { .key = "id", .heading = "ID", .width = -API_TOKEN_ID_LENGTH },
		                                       { .key = "name", .heading = "NAME", .width = -16 },
		                                       { .key = "owner", .heading = "OWNER", .width = -12 },
		                                       { .key = "domain", .heading = "DOMAIN", .width = -16 },
		                                       { .key = "created" },
		                                       { .key = "expires", .heading = "EXPIRES", .width = -20 },
		                                       { .key = "scopes", .heading = "SCOPES" },
		                                       { 0 } };

	printer_list(out, "tokens", columns);
	registry_list(t, TOKEN_RECORDS, BYTES_NONE, BYTES_NONE, print_token, &(struct token_listing){ out, t });
	return true;
}

static bool run_token_list(const struct args *a, struct fault *why)
{
	return registry_remote_once(a->config, print_tokens, a->out, why);
}

static bool remove_token(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct token_command *c = arg;
	const struct bytes id = bytes_of(c->args->operands[0]);

	if (id.n != API_TOKEN_ID_LENGTH || registry_get(t, TOKEN_RECORDS, id) == NULL)
		return fault_set(why, FAULT_CLIENT, "there is no token with that id; see `roost token list`");
	registry_remove(t, TOKEN_RECORDS, id);
	return true;
}

/* The audit log would store a secret that was given instead of the id. */
static bool check_token_id(const struct args *a, struct fault *why)
{
	return strlen(a->operands[0]) == API_TOKEN_ID_LENGTH ||
	       fault_set(why, FAULT_CLIENT, "ID has %d characters; see `roost token list`", API_TOKEN_ID_LENGTH);
}

static bool run_token_revoke(const struct args *a, struct fault *why)
{
	struct token_command c = { .args = a };

	if (!registry_remote_once(a->config, remove_token, &c, why))
		return false;
	printer_field(a->out, "id", cell_str(a->operands[0]));
	if (!confirmation_has_failed())
		printer_text(a->out, "%s: revoked\n", a->operands[0]);
	return true;
}

/* clang-format off */
const struct cli_command roost_token = {
	.name = "token",
	.summary = "Manage the tokens with which programs use the API",
	.description = "A token acts for its owner, within its scopes. It stops working when its owner is no longer an "
	               "administrator.",
	.example = "roost token create billing users:write\n"
	           "roost token list",
	.manual = "api.md",
};

const struct cli_command roost_token_create = {
	.name = "token create",
	.summary = "Create a token, and print its secret",
	.operands = "NAME SCOPE...",
	.description = "A SCOPE is `SUBJECT:read` or `SUBJECT:write`, which includes reading. SUBJECT is `all`, or one of: "
	               API_SCOPES ". The secret is not stored, and cannot be shown again.",
	.example = "roost token create billing users:write domains:read",
	.options = OPTIONS(
		{ .name = "--domain", .value = "DOMAIN", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Give the token only the rights of this domain's administrator." },
		{ .name = "--days", .value = "N", .min = 1, .max = MAX_TOKEN_DAYS, .help = "Let the token expire after N days." },
		{ .name = "--owner", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "The administrator for whom the token acts. The default is the one who runs the command." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run = run_token_create,
};

const struct cli_command roost_token_list = {
	.name = "token list",
	.summary = "List the tokens",
	.description = "Expired tokens are listed until they are revoked.",
	.example = "roost token list",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_token_list,
};

const struct cli_command roost_token_revoke = {
	.name = "token revoke",
	.summary = "Revoke a token",
	.operands = "ID",
	.description = "The token stops working at all frontends immediately.",
	.example = "roost token revoke 3f9c1a7e5b2d4c68",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.check = check_token_id,
	.run = run_token_revoke,
};
/* clang-format on */
