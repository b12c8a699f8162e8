/* device_view.h - what the commands show about devices. */
#ifndef ROOST_CLI_RULES_DEVICE_VIEW_H
#define ROOST_CLI_RULES_DEVICE_VIEW_H

#include "args.h"
#include "device.h"

/* The facts about D, as a new object that outlasts T. */
json_t *device_view_read(struct registry_txn *t, const struct config *config, const struct device *d);
/* Print one VIEW, with the settings to enter in the device, for which it asks a frontend. PASSWORD may be NULL. */
void device_view_print(const struct args *a, const json_t *view, const char *password);
/* Print an array of VIEWS as a table. */
void device_view_print_list(const struct args *a, const json_t *views);

#endif
