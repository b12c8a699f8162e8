/* rotation_advice.c - lists the secrets of a lost disk that only people can replace. It prints names, never values. */
#include <glob.h>
#include <stdio.h>
#include <string.h>

#include "config_keys.h"
#include "config_lines.h"
#include "rotation_private.h"
#include "setup_copies.h"
#include "site_address.h"
#include "site_programs.h"
#include "srs.h"

/* Setup has replaced these. */
#define OWN_SECRET_KEYS "mupdate_password proxy_password ticket_key dkim_secret login_secret queue_copy_secret"
#define SHARED_SETTINGS "/private/{settings.conf,storage.conf,settings/*}"

static void add_once(struct setup *s, struct setup_list *list, const char *name)
{
	if (!setup_list_has(list, name) && list->count < SETUP_LIST_MAX)
		list->at[list->count++] = arena_str(&s->arena, bytes_of(name));
}

static bool is_other_partys_secret(const struct config *c, const struct config_key *key)
{
	if ((key->rules & KEY_SECRET) == 0 || !config_is_set(c, key->name))
		return false;
	if (strcmp(key->name, "smtp_auth_password") == 0)
		return !bytes_equal_str(bytes_of(config_string(c, "smtp_auth_authname")), SETUP_RELAY_ACCOUNT);
	return !bytes_has_word(BYTES_LIT(OWN_SECRET_KEYS), bytes_of(key->name));
}

static void collect_secret_keys(struct setup *s, const char *path, struct setup_list *keys)
{
	struct config *c = config_examine(path, &(struct fault){ 0 });

	for (const struct config_key *key = config_keys; c != NULL && key->name != NULL; key++) {
		if (is_other_partys_secret(c, key))
			add_once(s, keys, key->name);
	}
	config_free(&c);
}

/* The paths that match PATTERN. */
static struct setup_list find_paths(struct setup *s, const char *pattern)
{
	struct setup_list paths = { 0 };
	glob_t found = { 0 };

	(void)glob(pattern, GLOB_BRACE, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++)
		add_once(s, &paths, found.gl_pathv[i]);
	globfree(&found);
	return paths;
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
	const struct setup_list files = find_paths(s, "{" SETUP_SITE_DIR SHARED_SETTINGS "," SETUP_SITE_DIR
	                                              "/hosts/*/*.conf," INSTALLED_DIR "/*.conf}");
	const struct setup_list copied = find_paths(s, SETUP_SITE_DIR "/private/files/*");
	struct setup_list keys = { 0 };

	for (size_t i = 0; i < files.count; i++)
		collect_secret_keys(s, files.at[i], &keys);
	print_names("Get new values for these keys from the services that they open:", &keys);
	print_names("Replace those of these files that have a private key or a password:", &copied);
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

static void print_public_certificates(struct setup *s)
{
	struct setup_list names = find_paths(s, "{" SETUP_SITE_DIR "/private/*.public," SETUP_PUBLIC_DIR
	                                        "/*/privkey.pem}");

	if (names.count == 0)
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
	print_public_certificates(s);
	print_other_parties(s);
	if (json_get_text(rotation_read(s), "further_cas")[0] != '\0')
		(void)printf("  - Check the certificates that you have added to " SETUP_SITE_DIR
		             "/ca.pem. They were kept.\n");
	(void)printf("  - Give the new " INSTALLED_DIR "/ca.pem to your own programs that trust the cluster's CA.\n");
	print_users(s, result);
	print_remaining_uses(s);
}
