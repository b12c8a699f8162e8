/* site_programs.h - the programs that setup configures beside Postfix on a frontend's host. Each is optional, and runs
 * in Debian's own unit. Their files are made from the templates in files/. They travel in the host's folder, and are
 * installed where the program reads them, with the same care for the operator's changes as Roost's own files. */
#ifndef ROOST_CLI_SETUP_SITE_PROGRAMS_H
#define ROOST_CLI_SETUP_SITE_PROGRAMS_H

#include "setup_private.h"

struct program_file {
	const char *name;  /* of its template, and in the host's folder; letters, digits, dots and hyphens */
	const char *path;  /* where it is installed; missing directories are created */
	const char *group; /* that alone may read it; NULL: it has no secrets */
};

struct site_program {
	const char *name;       /* for the operator */
	const char *executable; /* that shows that it is installed; NULL: it gets its files in any case */
	const char *packages;   /* for apt-get */
	const char *loss;       /* a sentence about what the site lacks without it */
	const char *unit;
	const char *tested_versions;      /* words MAJOR.MINOR, as `--version` prints them; NULL: any will do */
	const struct program_file *files; /* ended by one without a name */
	/* Whether the plan has the program. NULL: every site has. */
	bool (*is_planned)(const struct setup *s);
	/* The content of the file NAME for HOST. NULL: all files are templates. */
	const char *(*file_text)(struct setup *s, const char *name, const char *host, struct fault *why);
	/* Runs after the files are installed, and before the unit starts. May be NULL. */
	bool (*prepare)(struct setup *s, const struct site_program *p, struct fault *why);
	/* Replaces the usual start of the unit. May be NULL. */
	bool (*start)(struct setup *s, const struct setup_folder *f, struct fault *why);
	const char *address; /* that accepts connections once it has started; NULL: the state of the unit shows that */
	const char *check;   /* "NAME ADDRESS", by which the frontend checks it (docs/reference/status.md) */
};

#define PROGRAM_FILES(...) ((const struct program_file[]){ __VA_ARGS__, { 0 } })

/* In the order in which they start, before Postfix. The last row has no name. */
extern const struct site_program site_programs[];

/* program_templates.c */

/* The template NAME for HOST, with the values of its variables, such as @DOMAIN@. */
const char *setup_template(struct setup *s, const char *name, const char *host, struct fault *why);
/* Add the files of all planned programs to the folder of HOST. */
bool programs_add_files(struct setup *s, struct setup_folder *f, const char *host, struct fault *why);
/* Add those that the host's folder FROM has. */
bool programs_load_files(struct setup *s, struct setup_folder *f, const char *from, struct fault *why);

/* program_checks.c */

/* After F is installed: write the list of its programs for the frontend. */
bool programs_list(struct setup *s, const struct setup_folder *f, struct fault *why);
/* Wait until a new probe has passed through this host, unless it has no frontend or that waits for other hosts. */
bool programs_prove(struct setup *s, struct fault *why);

/* program_start.c */

/* Before this host is examined: repair what an upgrade of Debian has left undone. A failure is printed. */
void programs_follow_upgrades(struct setup *s);
/* Give the files in F their places on this host, and drop those of programs that are not installed. MISSING_R gets a
 * warning for each such program, and for each version that was not tested. */
void programs_place_files(struct setup *s, struct setup_folder *f, const char **missing_r);
/* Before F is written: record which programs need a restart, in case this run is interrupted. */
bool programs_mark(struct setup *s, const struct setup_folder *f, struct fault *why);
/* Start each program that has files in F, or restart it if they have changed. */
bool programs_start(struct setup *s, const struct setup_folder *f, struct fault *why);

/* program_webmail.c */

/* In this order, apt chooses neither Apache nor MySQL. */
#define WEBMAIL_PACKAGES "nginx php-fpm roundcube-sqlite3 roundcube-plugins"
#define WEBMAIL_INSTALL "DEBIAN_FRONTEND=noninteractive apt-get install " WEBMAIL_PACKAGES
#define WEBMAIL_FILE "nginx.settings" /* a host's folder has it if the plan has webmail */
#define WEBMAIL_KEY "webmail_key"
#define WEBMAIL_KEY_FILE "roundcube-key"
#define WEBMAIL_KEY_PATH "/etc/roundcube/roost/key"
#define WEBMAIL_HOSTS_PATH "/etc/nginx/conf.d/roost-hosts.conf"
#define WEBMAIL_PLUGIN_DIR "/var/lib/roundcube/plugins/roost/"

/* TEXT, which is an executable, a unit or a path of a row, with this host's version of PHP in the place of @PHP@. */
const char *program_local_name(struct setup *s, const char *text);
bool webmail_is_planned(const struct setup *s);
/* Whether all of webmail is installed. Otherwise the frontend must not give up its ports. */
bool webmail_check_packages(struct setup *s, struct fault *why);
bool webmail_prepare_nginx(struct setup *s, const struct site_program *p, struct fault *why);
/* Make the site's key for webmail if the plan has webmail and the key is missing. */
bool webmail_provide_key(struct setup *s, struct fault *why);
/* The value of the templates' variable NAME for HOST. NULL: it is none of webmail's. */
const char *webmail_variable(struct setup *s, struct bytes name, const char *host);
/* After F is installed and the host serves: move the data that an earlier release has left in Roundcube's database into
 * Roost. A failure is a warning, and the next run tries again. */
void webmail_carry_over(struct setup *s, const struct setup_folder *f);

#endif
