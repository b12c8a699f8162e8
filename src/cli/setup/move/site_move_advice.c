/* site_move_advice.c - prints the result of `roost setup move`, and the tasks that only people can do. */
#include <stdio.h>
#include <string.h>

#include "setup_mx.h"
#include "site_hosts.h"
#include "site_move.h"
#include "site_settings.h"
#include "srs.h"

void site_move_print_certbot(const struct site_move_target *t)
{
	const char *d = t->domain;

	(void)printf("        certbot certonly --webroot -w " SETUP_ACME_DIR
	             " --deploy-hook /usr/share/roost/deploy-certificate \\\n"
	             "            --agree-tos --no-eff-email -m postmaster@%s --reuse-key \\\n"
	             "            -d %s -d mta-sts.%s -d autoconfig.%s -d autodiscover.%s\n",
	             d, t->public_name, d, d, d);
}

/* A host's address is known if the host has reported it. */
static void print_hosts_line(struct setup *s, const json_t *records, const char *host)
{
	const json_t *record = host_record_of(records, host_summary_find(plan_summary(s), "hosts", "name", host));
	const char *address = json_string_value(json_array_get(json_object_get(record, "addresses"), 0));

	(void)printf("        %s %s\n", address != NULL ? address : "ADDRESS", host);
}

static void print_host_name_advice(struct setup *s, const struct site_move_target *t)
{
	const json_t *records = s->revision != NULL ? host_records_read(s) : NULL;
	bool is_first = true;

	if (s->hosts.count == 1 && strcmp(s->hosts.at[0], t->outside_names[0]) != 0) {
		(void)printf(
			"  - The daemons still know this host as %s. Before that name leaves DNS, make sure that\n"
			"    /etc/hosts has it, or give the host a new name in DNS and run: roost host rename %s\n",
			s->hosts.at[0], t->outside_names[0]);
		return;
	}
	for (size_t i = 0; i < s->hosts.count; i++) {
		if (strcmp(s->hosts.at[i], t->outside_names[i]) == 0)
			continue;
		if (is_first)
			(void)printf(
				"  - The hosts still know each other by their earlier names, and the site stops if these do not\n"
				"    resolve. Before they leave DNS, add them to /etc/hosts on every present and future host:\n");
		is_first = false;
		print_hosts_line(s, records, s->hosts.at[i]);
	}
}

static void print_user_advice(struct setup *s, const struct site_move_target *t)
{
	(void)printf("  - Let the users enter %s as the server in their clients.\n", t->public_name);
	if (strcmp(s->domain, t->domain) == 0)
		return;
	(void)printf("  - Let the users of %s send from an address that stays, also in webmail and in calendars.\n"
	             "    Their logins do not change. `roost alias add @%s @%s` gives everybody such an address.\n",
	             s->domain, t->domain, s->domain);
	if (s->alerts != NULL && strchr(s->alerts, '@') != NULL &&
	    setup_name_is_in(strchr(s->alerts, '@') + 1, s->domain, t->domain))
		(void)printf("  - Choose another address than %s for alerts: roost setup --alerts ADDRESS\n",
		             s->alerts);
}

/* Setup cannot know what the name means in each of them. */
static void print_settings_advice(struct setup *s, const struct site_move_target *t)
{
	if (strcmp(s->domain, t->domain) == 0 || s->settings == NULL)
		return;
	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (strstr(x->value, s->domain) == NULL || strstr(x->value, t->domain) != NULL)
			continue;
		if (strcmp(x->key, "former_mx_hosts") != 0)
			(void)printf("  - Check your setting %s (%s), which mentions %s.\n", x->key,
			             setting_scope_text(s, &x->scope), s->domain);
	}
}

static void print_moving_advice(struct setup *s, const struct site_move_target *t)
{
	(void)printf(
		"  - Publish the records of `roost dns` again for all domains, because their MX records name the hosts.\n"
		"    `roost dns --check` shows what is left, also the reverse DNS that your provider must change.\n");
	if (s->web == SETUP_BEHIND_PROXY)
		(void)printf("  - Let your web server serve %s too.\n", t->public_name);
	if (!site_move_has_certificate(s, t->public_name)) {
		(void)printf("  - Get a public certificate for %s (see certificates.md):\n", t->public_name);
		site_move_print_certbot(t);
	}
	print_user_advice(s, t);
	print_settings_advice(s, t);
	(void)printf(
		"  - Change the names wherever others have them: in monitoring, at a smarthost, at an OAuth provider,\n"
		"    and at the CA (certbot update_account -m postmaster@%s).\n",
		t->domain);
	print_host_name_advice(s, t);
	if (t->former_names[0] != '\0')
		(void)printf(
			"  - Keep the old domain for %d days, so that bounces of forwarded mail can return. Then run:\n"
			"        roost setup move %s --drop OLD-DOMAIN\n",
			SRS_VALID_DAYS, t->domain);
}

static void print_dropping_advice(struct setup *s, const struct site_move_target *t, const char *dropped)
{
	(void)printf("  - Publish the new _mta-sts record of `roost dns` for each domain.\n"
	             "  - Remove each public certificate that has a name in %s, because its renewal will fail:\n"
	             "        ls " SETUP_PUBLIC_DIR "; /usr/share/roost/deploy-certificate --remove NAME\n",
	             dropped);
	print_host_name_advice(s, t);
}

void site_move_print_advice(struct setup *s, const struct site_move_target *t, const char *dropped)
{
	(void)printf("\nThe site's domain is %s.\n\n"
	             "    Public name    %s\n"
	             "    MX             %s\n"
	             "    Postmaster     postmaster@%s, who also sends the alerts\n"
	             "    Forwarded mail from SRS0=...@%s\n",
	             t->domain, t->public_name, t->mx_names[0] != '\0' ? t->mx_names : "none", t->domain, t->domain);
	if (t->former_names[0] != '\0')
		(void)printf("    Still working  %s\n", t->former_names);
	if (dropped == NULL && t->former_names[0] == '\0' && strcmp(s->domain, t->domain) == 0)
		return;
	(void)printf("\nSetup cannot do the following for you:\n");
	if (dropped != NULL)
		print_dropping_advice(s, t, dropped);
	else
		print_moving_advice(s, t);
}
