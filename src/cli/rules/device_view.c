/* device_view.c - describes devices as text and as JSON. */
#include "device_view.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "address.h"
#include "frontend_site.h"
#include "printer.h"
#include "sending.h"
#include "sent_counts.h"

#define DEVICE_SMTP_PORT 25

/* It does not know the addresses in LDAP or SQL. */
static bool device_address_receives_mail(struct registry_txn *t, const struct config *config, struct bytes address)
{
	struct arena a = { 0 };
	const struct bytes key = address_key(config, address_follow_domain(t, config, address, &a), &a);
	struct account user;
	bool receives = address_account(t, config, key, &user);

	if (!receives)
		receives = alias_find(t, key).n > 0 || alias_find_catch_all(t, key).n > 0;
	arena_fini(&a);
	return receives;
}

json_t *device_view_read(struct registry_txn *t, const struct config *config, const struct device *d)
{
	json_t *view = json_pack("{s:s s:o s:b s:o?}", "address", d->address, "networks",
	                         json_deep_copy(json_object_get(d->record, "networks")), "login",
	                         d->password_id[0] != '\0', "limit",
	                         json_deep_copy(json_object_get(d->record, SENDING_LIMIT_FIELD)));

	registry_set_number(view, "sent", sent_counts_published(t, d->id));
	registry_set_flag(view, "receives_mail", device_address_receives_mail(t, config, bytes_of(d->address)));
	registry_set_flag(view, "suspended", device_is_suspended(t, d));
	registry_set_flag(view, "held", d->is_held);
	return view;
}

/* ---- cells ---- */

static struct cell cell_of_device_networks(const struct args *a, const json_t *view)
{
	char *text = json_dumps(json_object_get(view, "networks"), JSON_COMPACT);
	const struct cell cell = cell_json(arena_str(a->arena, bytes_of(text)));

	free(text);
	return cell;
}

static struct cell cell_of_device_limit(const json_t *view)
{
	return json_get_value(view, "limit") != NULL ? cell_number(json_get_number(view, "limit")) : cell_str(NULL);
}

static const char *text_of_device_limit(const struct args *a, const json_t *view)
{
	if (json_get_value(view, "limit") == NULL)
		return "default";
	if (json_get_number(view, "limit") == 0)
		return "none";
	return arena_printf(a->arena, "%" PRIu64, json_get_number(view, "limit"));
}

/* Such as "login, 192.0.2.40". */
static const char *text_of_device_ways(const struct args *a, const json_t *view)
{
	const char *text = json_get_flag(view, "login") ? "login" : "";
	const json_t *network;
	size_t i;

	json_array_foreach (json_object_get(view, "networks"), i, network)
		text = arena_printf(a->arena, "%s%s%s", text, text[0] != '\0' ? ", " : "", json_string_value(network));
	if (json_get_flag(view, "suspended"))
		return arena_printf(a->arena, "%s (paused: the domain is suspended)", text);
	if (json_get_flag(view, "held"))
		return arena_printf(a->arena, "%s (held after a restore, until --confirm)", text);
	return text;
}

/* ---- one device ---- */

/* USER is NULL for the port without a login. */
static void print_device_setting(struct printer *out, struct bytes host, unsigned port, enum public_security security,
                                 const char *user)
{
	static const struct {
		const char *name, *label;
	} securities[] = {
		[PUBLIC_PLAIN] = { "none", "STARTTLS or no encryption" },
		[PUBLIC_STARTTLS] = { "starttls", "STARTTLS" },
		[PUBLIC_TLS] = { "tls", "SSL/TLS" },
	};

	PRINTER_ROW(out, cell_optional(host), cell_number(port), cell_str(securities[security].name), cell_str(user));
	printer_text(out, "  server %.*s, port %u, %s, ", BYTES_FMT(host.n > 0 ? host : BYTES_LIT("(a mail host)")),
	             port, securities[security].label);
	if (user != NULL)
		printer_text(out, "user name %s\n", user);
	else
		printer_text(out, "no login\n");
}

static void print_device_settings(const struct args *a, const json_t *view)
{
	static const struct table_column columns[] = {
		{ "host", NULL, 0, false },
		{ "port", NULL, 0, false },
		{ "security", NULL, 0, false },
		{ "user", NULL, 0, false },
		{ 0 },
	};
	static const enum public_service services[] = { PUBLIC_SUBMISSION, PUBLIC_SUBMISSIONS };
	const char *address = json_get_text(view, "address");
	struct public_site site;
	struct fault why;

	printer_list(a->out, "settings", columns);
	if (!frontend_site_find(a->config, a->arena, &site, &why)) {
		(void)fprintf(stderr, "warning: the server's name and ports are not known: %s\n", why.what);
		return;
	}
	printer_text(a->out, "Enter the sender %s in the device, and one of these settings:\n", address);
	if (json_array_size(json_object_get(view, "networks")) > 0)
		print_device_setting(a->out, site.name, DEVICE_SMTP_PORT, PUBLIC_PLAIN, NULL);
	if (!json_get_flag(view, "login"))
		return;
	for (size_t i = 0; i < sizeof(services) / sizeof(services[0]); i++) {
		if (site.ports[services[i]] != 0)
			print_device_setting(a->out, public_site_host(&site, services[i]), site.ports[services[i]],
			                     public_site_security(&site, services[i]), address);
	}
}

void device_view_print(const struct args *a, const json_t *view, const char *password)
{
	const char *address = json_get_text(view, "address");
	struct printer *out = a->out;

	printer_field(out, "address", cell_str(address));
	printer_field(out, "networks", cell_of_device_networks(a, view));
	printer_field(out, "login", cell_bool(json_get_flag(view, "login")));
	printer_field(out, "limit", cell_of_device_limit(view));
	printer_field(out, "sent", cell_number(json_get_number(view, "sent")));
	printer_field(out, "receives_mail", cell_bool(json_get_flag(view, "receives_mail")));
	printer_field(out, "suspended", cell_bool(json_get_flag(view, "suspended")));
	printer_field(out, "held", cell_bool(json_get_flag(view, "held")));
	printer_text(out, "device: %s\nadmitted by: %s\n", address, text_of_device_ways(a, view));
	printer_text(out, "recipients in the last hour: %" PRIu64 " (limit: %s)\n", json_get_number(view, "sent"),
	             text_of_device_limit(a, view));
	if (password != NULL) {
		printer_field(out, "password", cell_str(password));
		printer_text(out, "password, which is not shown again: %s\n", password);
	}
	print_device_settings(a, view);
	if (!json_get_flag(view, "receives_mail"))
		printer_text(out,
		             "No user or alias has this address. To get its bounces and replies, run:\n"
		             "  roost alias add %s USER\n",
		             address);
}

/* ---- the list ---- */

void device_view_print_list(const struct args *a, const json_t *views)
{
	static const struct table_column columns[] = {
		{ "address", "DEVICE", -32, false },
		{ "sent", "SENT", 6, false },
		{ NULL, "LIMIT", 8, false },
		{ NULL, "ADMITTED BY", 0, true },
		{ "networks", NULL, 0, false },
		{ "login", NULL, 0, false },
		{ "limit", NULL, 0, false },
		{ "receives_mail", NULL, 0, false },
		{ "suspended", NULL, 0, false },
		{ "held", NULL, 0, false },
		{ 0 },
	};
	const json_t *view;
	size_t i;

	printer_list(a->out, "devices", columns);
	json_array_foreach (views, i, view)
		PRINTER_ROW(a->out, cell_str(json_get_text(view, "address")),
		            cell_number(json_get_number(view, "sent")), cell_str(text_of_device_limit(a, view)),
		            cell_str(text_of_device_ways(a, view)), cell_of_device_networks(a, view),
		            cell_bool(json_get_flag(view, "login")), cell_of_device_limit(view),
		            cell_bool(json_get_flag(view, "receives_mail")),
		            cell_bool(json_get_flag(view, "suspended")), cell_bool(json_get_flag(view, "held")));
	if (json_array_size(views) == 0)
		printer_text(a->out, "There are no devices.\n");
}
