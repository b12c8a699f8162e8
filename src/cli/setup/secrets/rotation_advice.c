/* rotation_advice.c - lists the secrets of a lost disk that only people can replace. It prints names, never values. */
#include <glob.h>
#include <stdio.h>

#include "local_edits.h"
#include "rotation_private.h"
#include "setup_copies.h"
#include "site_address.h"
#include "site_programs.h"
#include "srs.h"

/* Setup has replaced these. */
#define OWN_SECRET_KEYS "mupdate_password proxy_password ticket_key dkim_secret login_secret queue_copy_secret"

struct other_secrets {
	struct setup_list keys, files;
};

static void add_once(struct setup_list *list, const char *name)
{
	if (!setup_list_has(list, name) && list->count < SETUP_LIST_MAX)
		list->at[list->count++] = name;
}

/* ALL may be NULL. */
static void collect_other_secrets(const struct site_settings *all, struct other_secrets *found)
{
	for (const struct site_setting *x = all != NULL ? all->first : NULL; x != NULL; x = x->next) {
		if (bytes_has_word(BYTES_LIT(OWN_SECRET_KEYS), bytes_of(x->key)))
			continue;
		if (setting_kind_of(x->key) == SETTING_OF_FILE)
			add_once(&found->files, x->key);
		else if (setting_is_secret(x->key, x->value))
			add_once(&found->keys, x->key);
	}
}

static void print_names(const char *heading, const struct setup_list *names)
{
	if (names->count == 0)
		return;
	(void)printf("  - %s\n", heading);
	for (size_t i = 0; i < names->count; i++)
		(void)printf("        %s\n", names->at[i]);
}

static void print_other_parties(struct setup *s)
{
	struct other_secrets found = { 0 };
	struct fault why;

	if (!site_settings_read(s, &why))
		(void)printf("warning: this list lacks the secrets of the site's settings: %s\n", why.what);
	collect_other_secrets(s->settings, &found);
	collect_other_secrets(local_edits_of_site(s, true), &found);
	if (s->alert_ping != NULL)
		add_once(&found.keys, "alert_ping_url");
	print_names("Get new values for these keys from the services that they open:", &found.keys);
	print_names("Replace those of these files that have a private key or a password:", &found.files);
	if (rotation_read_text(s, "private/" SITE_SMARTHOST_FILE)[0] != '\0')
		(void)printf(
			"  - Change the password at the smarthost, and run `roost setup --smarthost-login FILE`.\n");
	if (rotation_read_text(s, "private/" ADDRESS_HOOK_FILE)[0] != '\0')
		(void)printf("  - Replace the credentials in the script of --service-address-hook.\n");
	(void)printf(
		"  - Remove the lost host's ssh keys from all hosts, and replace any other secret that you kept there.\n");
}

static void print_backup_keys(struct setup *s)
{
	if (!s->has_encrypted_backups) {
		(void)printf("  - The backups are not encrypted by setup. `roost setup --backups` changes that.\n");
		return;
	}
	(void)printf(
		"  - Now copy " SITE_KEY_FILE " and recovery.key from " SETUP_SITE_DIR "/private to a safe place,\n"
		"    and give each copy to `roost backup --confirm-key`. Your old copies do not open new backups.\n");
}

static void print_dkim_domains(const struct rotation_result *result)
{
	if (result->dkim_domains[0] == '\0')
		return;
	(void)printf(
		"  - Publish the waiting DKIM records of `roost dkim show`, repeat this command, and then remove the\n"
		"    old records. Until then, the old keys sign for:%s\n",
		result->dkim_domains);
}

static void print_public_certificates(void)
{
	glob_t found = { 0 };
	const bool has_any = glob("{" SETUP_SITE_DIR "/private/*.public," SETUP_PUBLIC_DIR "/*/privkey.pem}",
	                          GLOB_BRACE, NULL, &found) == 0;

	globfree(&found);
	if (!has_any)
		return;
	(void)printf(
		"  - Get public certificates with new keys and a new ACME account, and revoke the old ones. Remove any\n"
		"    TLSA records first. lost-host.md has the commands.\n");
}

static void print_users(struct setup *s, const struct rotation_result *result)
{
	if (result->users[0] != '\0')
		(void)printf("  - Give the first user their new password, because they still had setup's. It is in\n"
		             "    " SETUP_SITE_DIR "/passwords/%s\n",
		             result->users + 1);
	(void)printf(
		"  - Use the new password in " SETUP_SITE_DIR "/passwords/admin. If your own programs log in as\n"
		"    mta or proxy, give them those passwords. Change those of the accounts that you have added to files.\n"
		"  - Tell the users. The disk had their mail, the hashes of their passwords, the secrets of their\n"
		"    authenticator apps, and the keys of their URLAUTH links. They should replace these.\n");
	if (webmail_is_planned(s))
		(void)printf("    It also had the passwords of those who had a session in webmail on that host.\n");
}

static void print_remaining_uses(struct setup *s)
{
	(void)printf("\nThe old keys still open the backups and the archived mail from before, and verify bounces to\n"
	             "forwarded mail for %d days.\n",
	             SRS_VALID_DAYS + 2);
	if (setup_copies_has_service(s))
		(void)printf(
			"When no queue has mail from before, remove all but the first word of passwords/" COPIES_SECRET
			",\nand run `roost setup`.\n");
	(void)printf(
		"If somebody has already used the disk to log in at this site, this command does not remove them.\n");
}

void rotation_print_advice(struct setup *s, const struct rotation_result *result)
{
	(void)printf("\nOnly you can do the following:\n");
	print_backup_keys(s);
	print_dkim_domains(result);
	print_public_certificates();
	print_other_parties(s);
	if (json_get_text(rotation_read(s), "further_cas")[0] != '\0')
		(void)printf("  - Check the certificates that you have added to " SETUP_SITE_DIR
		             "/ca.pem. They were kept.\n");
	(void)printf("  - Give the new " INSTALLED_DIR "/ca.pem to your own programs that trust the cluster's CA.\n");
	print_users(s, result);
	print_remaining_uses(s);
}
