/* site_accounts.h - the accounts that `roost setup` creates and that other commands need to know. */
#ifndef ROOST_CLI_SITE_ACCOUNTS_H
#define ROOST_CLI_SITE_ACCOUNTS_H

#define ROLES_FRONTEND_LOGIN "frontend"       /* of frontends that have a login process */
#define SETUP_RELAY_ACCOUNT "sieve_relay"     /* with which members send mail through another host's Postfix */
#define SETUP_COMMAND_ACCOUNT "site_commands" /* no server can have this name */

#endif
