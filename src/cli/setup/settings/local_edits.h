/* local_edits.h - what operators have changed in the files of single hosts, and how that becomes a setting.
 *
 * An edit has the form of a setting whose scope is one file of one host. Each host stores its own in the shared plan,
 * so they are sealed like the settings, and remain known when the host is lost. The plan has been read into S. */
#ifndef ROOST_CLI_LOCAL_EDITS_H
#define ROOST_CLI_LOCAL_EDITS_H

#include <stdio.h>

#include "site_settings.h"

#define LOCAL_EDITS_DIR "private/edits/"
/* The value of an edited file whose content is not stored. */
#define EDIT_OF_OWN_FILE "(edited)"
#define EDIT_OF_LARGE_FILE "(too large)"
/* The beginning of the value of a list from which one of setup's words was removed. No setting can express that. */
#define EDIT_WITHOUT_WORD "(without "
/* These never become settings, and their files stay on their host. On a site of one host, they would seem agreed. */
#define HOSTS_OWN_KEYS \
	"postfix.inet_interfaces postfix.proxy_interfaces postfix.*_bind_address* postfix.smtp_helo_name " \
	"postfix.mydomain postfix.smtpd_tls_*_file* postfix.smtp_tls_*key_file postfix.smtp_tls_*cert_file " \
	"postfix.smtp_tls_chain_files postfix.tls_server_sni_maps postfix.[0-9]*.*.*:*/inet smtp_host smtp_helo_name"

/* The edits of this machine, while they are collected. */
struct edit_collection {
	struct setup *setup;
	struct setting_place place; /* of the file that is being compared */
	struct site_settings edits;
	size_t count;
	bool stores_files;
};

/* local_edits.c */

/* This machine's name in the plan, or NULL. */
const char *local_edits_own_host(struct setup *s);
/* The scope of an edit of KEY at PLACE. */
struct setting_scope local_edit_scope(const struct setting_place *place, const char *key);
/* Add an edit at C->place, and the files that it names. */
void local_edits_add(struct edit_collection *c, const char *key, const char *value);
/* Add the file PATH with its present content, unless the settings have that. */
void local_edits_add_file(struct edit_collection *c, const char *path);
/* Store this machine's edits in the setup directory. */
bool local_edits_record(struct setup *s, struct fault *why);
/* The edits of all hosts: those in their folders, and those that they have stored. With IS_LIVE, this machine's are
 * collected again. */
struct site_settings *local_edits_of_site(struct setup *s, bool is_live);
/* The place of EDIT, and the name of its file for the operator. */
struct setting_place local_edit_place(const struct site_setting *edit);
const char *local_edit_file(struct setup *s, const struct site_setting *edit);
/* Whether the settings give the place of EDIT the same value. */
bool local_edit_equals_setting(struct setup *s, const struct site_setting *edit);

/* program_edits.c: add the edits of Postfix, Rspamd and webmail, and of setup's files for other programs. */
void program_edits_collect(struct edit_collection *c);

/* edits_adoption.c */

/* Put the edits on which all hosts agree into S->settings, or those of ONLY_HOST if that is not NULL. Print them, and
 * return their number. */
size_t edits_adopt(struct setup *s, const char *only_host);
/* Print the edits that are not settings, and that a new host therefore lacks. */
void edits_print_remaining(struct setup *s, FILE *to);

#endif
