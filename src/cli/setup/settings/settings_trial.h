/* settings_trial.h - a change of the settings is on trial until all running hosts have applied it. The first host that
 * fails undoes it for the whole site while it still has the turn, so no further host tries it. */
#ifndef ROOST_CLI_SETTINGS_TRIAL_H
#define ROOST_CLI_SETTINGS_TRIAL_H

#include "site_settings.h"

/* Before S->settings is written: save the present file. Returns the trial's id, or 0. */
uint64_t settings_trial_begin(struct setup *s, struct fault *why);
/* The id of the trial that the setup directory has, or 0. */
uint64_t settings_trial_id(struct setup *s);
/* Keep the settings. */
bool settings_trial_confirm(struct setup *s, struct fault *why);
/* Restore the earlier settings in the setup directory, and record the CAUSE, which can follow "because". */
bool settings_trial_undo(struct setup *s, const char *cause, struct fault *why);
/* Why the trial ID was undone, or NULL. */
const char *settings_trial_failure(struct setup *s, uint64_t id);
/* site_apply(). If that fails on this host during a trial, undo the trial, and apply the earlier settings. The result
 * is then false for a command, and true for the service, which has nothing left to repeat. */
bool settings_trial_apply(struct setup *s, struct fault *why);

/* settings_check.c */

/* Let the daemons check the files in FOLDERS, of which each host has one, unless S->daemons is NULL. */
bool settings_check_folders(struct setup *s, const struct setup_folder *folders, struct fault *why);
/* Whether all hosts that follow the plan know each key of S->settings. */
bool settings_check_hosts(struct setup *s, struct fault *why);
/* The same, if the settings differ from those of this host's revision. */
bool settings_check_changed(struct setup *s, struct fault *why);
/* Add the keys that this release knows to the host's RECORD. */
void settings_describe_known_keys(struct setup *s, json_t *record);

#endif
