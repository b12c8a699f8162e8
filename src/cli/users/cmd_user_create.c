/* cmd_user_create.c - `roost user create NAME [SERVER]`: an account and an INBOX. What is there already stays, so the
 * command can be repeated after a failure. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster.h"
#include "command.h"
#include "imap_admin.h"
#include "imap_writer.h"
#include "names.h"
#include "users.h"
#include "cmd_user.h"

static bool check_new_user(const struct args *a, const struct cluster *c, struct fault *why)
{
	const struct bytes user = bytes_of(a->operands[0]);
	const struct names names = names_of(a->config, user, false);

	for (size_t i = 0; i < c->server_count; i++) {
		if (bytes_equal_nocase_str(user, c->servers[i].name))
			return fault_set(why, FAULT_CLIENT, "%s is a server's account; choose another name",
			                 a->operands[0]);
	}
	return names_check_new_user(&names, user, why);
}

const char *account_name_warning(const struct config *config, const char *name)
{
	if (strchr(name, '@') == NULL || names_of(config, BYTES_NONE, true).virt)
		return NULL;
	return "a name with a domain gets mail only if backends and frontends have `virtdomains: userid`";
}

/* Logged in at the first frontend that answers. NULL with WHY. */
static struct imap_client *reach_a_frontend(const struct config *config, const struct cluster *c, char *separator_r,
                                            struct fault *why)
{
	(void)fault_set(why, FAULT_TRANSIENT, "no frontend is up; start one, and see `roost status`");
	for (size_t i = 0; i < c->front_count; i++) {
		struct imap_client *to = c->fronts[i].is_up ? imap_admin_new(config, &c->fronts[i].at, why) : NULL;

		if (to != NULL && imap_client_separator(to, separator_r, why))
			return to;
		imap_client_free(&to);
	}
	return NULL;
}

static bool create_login(const struct args *a, const struct cluster *c, struct fault *why)
{
	const char *file = config_string(a->config, "users_file");
	bool exists = false, ok;
	char *name;

	if (file == NULL) {
		(void)printf("login: none is kept here; run `roost user add` on the frontends, unless they use LDAP "
		             "or another external source\n");
		return true;
	}
	name = users_spell(file, a->config, bytes_of(a->operands[0]), why);
	ok = name != NULL && users_exists(file, bytes_of(name), &exists, why) &&
	     (exists || account_set_password(file, name, true, why));
	if (ok && exists)
		(void)printf("%s: has %s already; the password is unchanged\n", file, name);
	else if (ok)
		(void)printf("%s: added %s%s\n", file, name,
		             c->front_count > 1 ? "; copy the file to frontends that have their own" : "");
	free(name);
	return ok;
}

static void write_create_inbox(const struct args *a, char separator, struct buffer *command)
{
	struct names names = names_of(a->config, BYTES_NONE, true);
	struct buffer internal = { 0 }, external = { 0 };

	names.virt = strchr(a->operands[0], '@') != NULL;
	names.unix_sep = separator == '/';
	names_inbox(&names, bytes_of(a->operands[0]), &internal);
	names_to_external(&names, buffer_bytes(&internal), &external);
	buffer_add_str(command, "CREATE ");
	imap_write_astring(command, buffer_bytes(&external), true);
	if (a->count > 1) {
		buffer_add_u8(command, ' ');
		imap_write_astring(command, bytes_of(a->operands[1]), true);
	}
	buffer_fini(&internal);
	buffer_fini(&external);
}

static bool create_first_mailbox(const struct args *a, struct imap_client *to, char separator, struct fault *why)
{
	const char *warning = account_name_warning(a->config, a->operands[0]);
	struct buffer command = { 0 };
	bool is_new;

	write_create_inbox(a, separator, &command);
	is_new = imap_client_run(to, buffer_bytes(&command), NULL, NULL, why);
	buffer_fini(&command);
	if (!is_new && strstr(why->what, "[ALREADYEXISTS]") == NULL)
		return fault_context(why, "the INBOX was not created");
	(void)printf("%s: %s\n", a->operands[0], is_new ? "INBOX created" : "has an INBOX already");
	if (warning != NULL)
		(void)printf("note: %s\n", warning);
	return true;
}

static bool create_user(const struct args *a, struct fault *why)
{
	struct imap_client *to = NULL;
	struct cluster c;
	char separator = '/';
	bool ok = cluster_read(a->config, &c, why) && check_new_user(a, &c, why) &&
	          (to = reach_a_frontend(a->config, &c, &separator, why)) != NULL && create_login(a, &c, why) &&
	          create_first_mailbox(a, to, separator, why);

	imap_client_free(&to);
	cluster_fini(&c);
	return ok;
}

static int run_user_create(const struct args *a)
{
	struct fault why;

	return create_user(a, &why) ? 0 : command_failed(&why);
}

/* clang-format off */
const struct cli_command roost_user_create = {
	.name = "user create",
	.summary = "Create an account and an INBOX for a new user",
	.operands = "NAME [SERVER]",
	.description = "Reads the password from standard input, adds the account to `users_file`, and creates the "
	               "INBOX, on SERVER if you name one. An existing account or INBOX is kept, so you can repeat "
	               "the command after a failure.",
	.example = "roost user create fred",
	.options = OPTIONS(OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.run = run_user_create,
};
/* clang-format on */
