/* cmd_rule_device.c - `roost rule device`, `device-list` and `device-remove`: the scanners and applications that send
 * mail without a mailbox. */
#include <string.h>

#include "app_password.h"
#include "command.h"
#include "confirmation.h"
#include "device_network.h"
#include "device_view.h"
#include "domain_edit.h"
#include "naming.h"
#include "password_hash.h"
#include "password_prompt.h"
#include "registry_remote.h"
#include "rule_rows.h"
#include "sending.h"

#define DEVICE_DEFAULT_LIMIT UINT64_MAX

struct device_command {
	const struct args *args;
	struct bytes address, domain; /* normalized. DOMAIN is empty for a list of all domains */
	json_t *added_networks, *removed_networks;
	struct buffer hash;                     /* of the new password; empty: there is none */
	char password[APP_PASSWORD_LENGTH + 1]; /* empty unless it was generated */
	json_t *views;                          /* the result */
};

/* ---- the input ---- */

static bool parse_device_limit(const char *text, uint64_t *limit_r)
{
	*limit_r = strcmp(text, "default") == 0 ? DEVICE_DEFAULT_LIMIT : 0;
	if (strcmp(text, "default") == 0 || strcmp(text, "none") == 0)
		return true;
	return bytes_to_u64(bytes_of(text), UINT32_MAX, limit_r) && *limit_r > 0;
}

static bool sets_device_password(const struct args *a)
{
	return args_has(a, "--login") || args_has(a, "--password-stdin");
}

static bool admits_device(const struct args *a)
{
	return sets_device_password(a) || args_has(a, "--network");
}

static bool check_device_options(const struct args *a, struct fault *why)
{
	if (sets_device_password(a) && args_has(a, "--no-login"))
		return fault_set(why, FAULT_CLIENT, "--no-login cannot be combined with a new password");
	return true;
}

static enum cli_effect effect_of_rule_device(const struct args *a)
{
	if (sets_device_password(a) || args_has(a, "--no-login") || args_has(a, "--remove-network"))
		return COMMAND_REVOKES;
	if (args_has(a, "--network") || args_has(a, "--limit") || args_has(a, "--confirm"))
		return COMMAND_CHANGES;
	return COMMAND_SHOWS;
}

static struct device_command begin_device_command(const struct args *a)
{
	return (struct device_command){ .args = a,
		                        .added_networks = command_keep_json(a, json_array()),
		                        .removed_networks = command_keep_json(a, json_array()),
		                        .views = command_keep_json(a, json_array()) };
}

static bool read_device_operand(struct device_command *c, struct fault *why)
{
	struct buffer address = { 0 };

	if (!device_spell_address(bytes_of(c->args->operands[0]), &address, why))
		return false;
	c->address = arena_adopt(c->args->arena, &address);
	c->domain = bytes_from(c->address, bytes_rfind(c->address, '@') + 1);
	return true;
}

static bool read_device_networks(const struct args *a, const char *option, json_t *networks, struct fault *why)
{
	size_t position = 0;

	for (const char *text; (text = args_next(a, option, &position)) != NULL;) {
		struct buffer network = { 0 };

		if (!device_network_spell(bytes_of(text), &network, why))
			return false;
		(void)json_array_append_new(networks, json_stringn((const char *)network.p, network.n));
		buffer_fini(&network);
	}
	return true;
}

static bool read_device_password(struct device_command *c, struct fault *why)
{
	char line[PASSWORD_LINE_MAX];
	bool ok = password_prompt_new(line, why);

	if (ok)
		ok = password_check_length(bytes_of(line), why);
	if (ok)
		ok = password_hash_new(c->args->config, bytes_of(line), false, BYTES_NONE, &c->hash, why);
	explicit_bzero(line, sizeof(line));
	return ok;
}

static bool choose_device_password(struct device_command *c, struct fault *why)
{
	if (args_has(c->args, "--password-stdin"))
		return read_device_password(c, why);
	if (args_has(c->args, "--login")) {
		app_password_make(c->password);
		(void)app_password_hash(bytes_of(c->password), &c->hash); /* it has the right form */
	}
	return true;
}

static bool prepare_device_change(struct device_command *c, struct fault *why)
{
	const struct args *a = c->args;

	if (!read_device_networks(a, "--network", c->added_networks, why))
		return false;
	if (!read_device_networks(a, "--remove-network", c->removed_networks, why))
		return false;
	if (!admits_device(a))
		return true;
	if (!domain_check_virtual(a->config, "a device", why))
		return false;
	if (!rule_check_feature(a->config, NAMING_KNOWS_DEVICES, "a device can be admitted", why))
		return false;
	return choose_device_password(c, why);
}

/* ---- the registry ---- */

static bool read_one_device(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct device_command *c = arg;
	struct device d;

	if (!device_find(t, c->address, &d))
		return fault_set(why, FAULT_CLIENT, "there is no device %.*s; create it with --network or --login",
		                 BYTES_FMT(c->address));
	(void)json_array_clear(c->views);
	(void)json_array_append_new(c->views, device_view_read(t, c->args->config, &d));
	return true;
}

static bool check_domain_of_device(const struct device_command *c, struct registry_txn *t, struct fault *why)
{
	if (domain_is_same(bytes_of(config_string(c->args->config, "defaultdomain")), c->domain))
		domain_ensure(t, c->domain);
	if (!domain_check_exists(t, c->domain, why))
		return fault_context(why, "a device's address must be in one of the site's domains");
	if (domain_state_of(domain_find(t, c->domain)) == DOMAIN_DELETING)
		return fault_set(why, FAULT_CLIENT, "the domain %.*s is being deleted", BYTES_FMT(c->domain));
	return true;
}

static bool change_device_networks(const struct device_command *c, json_t *record, struct fault *why)
{
	const json_t *network;
	size_t i;

	json_array_foreach (c->removed_networks, i, network) {
		if (!device_remove_network(record, json_string_value(network), why))
			return false;
	}
	json_array_foreach (c->added_networks, i, network) {
		if (!device_add_network(record, json_string_value(network), why))
			return false;
	}
	return true;
}

static void change_device_limit(json_t *record, uint64_t limit)
{
	if (limit == DEVICE_DEFAULT_LIMIT)
		(void)json_object_del(record, SENDING_LIMIT_FIELD);
	else
		(void)json_object_set_new(record, SENDING_LIMIT_FIELD, json_integer((json_int_t)limit));
}

static bool change_device(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct device_command *c = arg;
	const struct args *a = c->args;
	json_t *record;

	if (!check_domain_of_device(c, t, why))
		return false;
	if (!admits_device(a) && !read_one_device(arg, t, why))
		return false;
	record = device_edit(t, c->address, why);
	if (record == NULL || !change_device_networks(c, record, why))
		return false;
	if (sets_device_password(a) || args_has(a, "--no-login"))
		device_set_password(record, buffer_bytes(&c->hash));
	if (args_has(a, "--confirm"))
		device_confirm(record);
	if (args_has(a, "--limit"))
		change_device_limit(record, args_number(a, "--limit", 0));
	if (json_array_size(json_object_get(record, "networks")) == 0 && json_object_get(record, "hash") == NULL)
		return fault_set(why, FAULT_CLIENT,
		                 "a device needs a network or a login; to end its access, remove the device");
	return read_one_device(arg, t, why);
}

static bool remove_one_device(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct device_command *c = arg;

	if (!domain_exists(t, c->domain) || !device_remove(t, c->address))
		return fault_set(why, FAULT_CLIENT, "there is no device %.*s", BYTES_FMT(c->address));
	return true;
}

struct device_listing {
	const struct device_command *command;
	struct registry_txn *txn;
};

static bool list_devices_of_domain(void *arg, struct bytes domain, const json_t *record)
{
	const struct device_listing *l = arg;
	struct device d;

	for (size_t i = 0; device_at(l->txn, domain, i, &d); i++)
		(void)json_array_append_new(l->command->views, device_view_read(l->txn, l->command->args->config, &d));
	return true;
}

static bool list_devices(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct device_command *c = arg;
	struct device_listing listing = { c, t };

	(void)json_array_clear(c->views);
	if (c->domain.n == 0) {
		registry_list(t, DEVICE_RECORDS, BYTES_NONE, BYTES_NONE, list_devices_of_domain, &listing);
		return true;
	}
	return domain_check_exists(t, c->domain, why) && list_devices_of_domain(&listing, c->domain, NULL);
}

/* ---- the commands ---- */

static bool run_rule_device(const struct args *a, struct fault *why)
{
	registry_update_fn *step = effect_of_rule_device(a) == COMMAND_SHOWS ? read_one_device : change_device;
	struct device_command c = begin_device_command(a);
	bool ok = read_device_operand(&c, why) && prepare_device_change(&c, why);

	if (ok)
		ok = registry_remote_once(a->config, step, &c, why);
	if (ok)
		device_view_print(a, json_array_get(c.views, 0), c.password[0] != '\0' ? c.password : NULL);
	explicit_bzero(c.password, sizeof(c.password));
	buffer_fini(&c.hash);
	return ok;
}

static bool run_rule_device_list(const struct args *a, struct fault *why)
{
	struct device_command c = begin_device_command(a);

	if (a->count > 0 && !domain_operand(a->operands[0], a->arena, &c.domain, why))
		return false;
	if (!registry_remote_once(a->config, list_devices, &c, why))
		return false;
	device_view_print_list(a, c.views);
	return true;
}

static bool run_rule_device_remove(const struct args *a, struct fault *why)
{
	struct device_command c = begin_device_command(a);

	if (!read_device_operand(&c, why) || !registry_remote_once(a->config, remove_one_device, &c, why))
		return false;
	printer_field(a->out, "removed", cell_text(c.address));
	if (!confirmation_has_failed())
		printer_text(a->out, "%.*s: the device is removed\n", BYTES_FMT(c.address));
	return true;
}

/* clang-format off */
const struct cli_command roost_rule_device = {
	.name = "rule device",
	.summary = "Let a scanner or an application send mail",
	.operands = "ADDRESS",
	.description = "Creates, changes or shows the device with the sender ADDRESS, and prints the settings to enter in "
	               "it. A device has no mailbox, and can use no other sender. Its mail is signed, has a user's hourly "
	               "limit, and is not treated as spam.\n"
	               "\n"
	               "A device sends to port 25 from one of its networks, or logs in at port 587 or 465 from anywhere. "
	               "Every client in its networks can send as it, so prefer a login.",
	.example = "roost rule device scanner@example.org --network 192.0.2.40\n"
	           "roost rule device shop@example.org --login --limit 2000",
	.manual = "mta.md",
	.options = OPTIONS(
		{ .name = "--network", .value = "NETWORK", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY,
		  .help = "Add an IP address, or a network of at most /24, or /56 for IPv6. Behind NAT, it is the "
		          "address that the mail host sees." },
		{ .name = "--remove-network", .value = "NETWORK", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY,
		  .help = "Remove one of the device's networks." },
		{ .name = "--login",
		  .help = "Generate a password for SMTP, and print it once. It replaces an earlier one." },
		{ .name = "--password-stdin",
		  .help = "Like `--login`, but read the password from standard input. It needs 10 characters." },
		{ .name = "--no-login", .help = "Remove the password." },
		{ .name = "--limit", .value = "LIMIT", .flags = OPTION_ONCE, .parse = parse_device_limit,
		  .expects = "a number of recipients, `none` or `default`",
		  .help = "Recipients in an hour: a number, `none`, or `default` for `user_max_sent_per_hour`. The "
		          "limit of the domain applies too." },
		{ .name = "--confirm", .help = "Accept a device that is held because it was restored from a backup." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_rule_device,
	.check = check_device_options,
	.run = run_rule_device,
};

const struct cli_command roost_rule_device_list = {
	.name = "rule device-list",
	.summary = "List the devices",
	.operands = "[DOMAIN]",
	.description = "Lists the devices of DOMAIN, or of all domains, with their recipients in the last hour.",
	.example = "roost rule device-list example.org",
	.manual = "mta.md",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_rule_device_list,
};

const struct cli_command roost_rule_device_remove = {
	.name = "rule device-remove",
	.summary = "Remove a device",
	.operands = "ADDRESS",
	.description = "The device can no longer send, also on a connection that is open. Mail that Postfix has accepted "
	               "is still delivered. A user or an alias with this address stays.",
	.example = "roost rule device-remove scanner@example.org",
	.manual = "mta.md",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.run = run_rule_device_remove,
};
/* clang-format on */
