/* setup_apply.h - one run of setup, from locking the directory to starting this host, for `roost setup`, `roost host`
 * and the service that follows the plan. The rules of setup_private.h apply. */
#ifndef ROOST_CLI_SETUP_APPLY_H
#define ROOST_CLI_SETUP_APPLY_H

#include "command.h"
#include "setup_private.h"

#define SETUP_DAYS 730
#define SETUP_WAIT_S 120
#define SETUP_VALUE (OPTION_NOT_EMPTY | OPTION_NO_DASH)
/* clang-format off */
#define OPTION_CONFLICTS \
	{ .name = "--keep", \
	  .help = "Keep a file that you have edited, and write the new version to `NAME.new`." }, \
	{ .name = "--replace", .excludes = "--keep", \
	  .help = "Replace a file that you have edited, and save your version as `NAME.old`." }
#define OPTION_SETUP_DIR \
	{ .name = "--dir", .value = "DIR", .flags = SETUP_VALUE, \
	  .help = "The directory of the plan, the secrets and the hosts' folders. The default is `/etc/roost/setup` " \
	          "for a site that was started with `--domain`, and otherwise `roost-setup`." }
#define OPTION_SETUP_WAIT \
	{ .name = "--wait", .value = "SECONDS", .min = 1, .max = 7 * 86400, .flags = SETUP_VALUE, \
	  .help = "Wait this long for each daemon to serve, and for a member to be in sync. The default is 120." }
/* clang-format on */

/* setup_apply.c */

enum setup_conflict setup_chosen_conflict(const struct args *a);
/* The value of --dir, or its default. STARTS_SITE: the command sets up a new site on this host. */
const char *setup_choose_dir(struct setup *s, const struct args *a, bool starts_site);
/* Whether DIR is a directory, and no link, that only the caller can change. */
bool setup_is_private_dir(const char *dir);
/* Keep other runs out of the directory. Services often lock that of a running site, so it gets WAIT_S. */
bool setup_lock_site(struct setup *s, uint64_t wait_s, struct fault *why);
/* Lock the directory. If it is that of the site on this host, also wait for the turn, and take the latest plan. */
bool setup_open(struct setup *s, struct fault *why);
/* Release the turn, the lock and the arena. */
void setup_close(struct setup *s);
/* Check the plan, and complete it. */
bool setup_plan_settle(struct setup *s, struct fault *why);
/* Write the plan, the secrets and the hosts' folders, and return those in the order of the hosts. */
struct setup_folder *setup_write_folders(struct setup *s, struct fault *why);
/* Do that for a site with a domain, publish the plan, apply it on this host, and wait for the others. */
bool site_apply(struct setup *s, struct fault *why);

/* cmd_host.c */

/* The options of a command that changes the site on this host in steps (plan_steps.h). */
struct setup host_command_options(const struct args *a);
/* False with WHY: this process cannot do that. */
bool host_check_is_on_site(struct fault *why);

/* setup_advice.c */

/* Print the commands that install the folders, and what follows them. */
void setup_print_install_steps(struct setup *s, const struct setup_folder *folders);
/* Print the invitation of each host that needs one, except the one at place OWN. Returns how many of them lack their
 * files. */
size_t setup_print_invitations(struct setup *s, const struct setup_folder *folders, size_t own);

#endif
