"""What a site must hold after each step of year.py: its accounts, their rights and settings, and who may have each message."""
import dataclasses
import itertools

NAMES = ("ann", "bob", "cy", "dee")
GROUP = "staff"
ALIAS = "info"


@dataclasses.dataclass
class Settings:
    """What an account keeps on its server, and a restore therefore turns back."""
    readers: frozenset = frozenset()  # of its folder Team: GROUP, and the `life` of accounts
    script: str = ""
    quota_kb: int = 0


@dataclasses.dataclass(eq=False)
class Account:
    number: int
    name: str
    server: str
    id: str = ""
    password: str = ""
    life: object = dataclasses.field(default_factory=object)  # ends with a deletion, which removes the account's rights
    former_lives: list = dataclasses.field(default_factory=list)
    stay: object = dataclasses.field(default_factory=object)  # ends when the account's mail leaves its server
    is_deleted: bool = False
    can_return: bool = False  # by `roost undelete`
    settings: Settings = dataclasses.field(default_factory=Settings)
    ever_readers: set = dataclasses.field(default_factory=set)  # accounts and GROUP
    was_member: bool = False
    team: str = "Team"  # the name of that folder. It is another one only during a step
    choices: dict = dataclasses.field(default_factory=dict)  # by owner: whether it has subscribed to their Team; None if that is unknown
    ever_chose: set = dataclasses.field(default_factory=set)  # owners

    def __repr__(self):
        return f"{self.name}#{self.number}"


@dataclasses.dataclass
class Message:
    owners: set  # one of these accounts has it; several while a name changes hands
    is_due: bool = False  # it was acknowledged or seen, and no restore explains its loss


@dataclasses.dataclass
class Backup:
    path: str
    accounts: list
    stays: dict  # Settings by `stay`
    subjects: set


class Model:
    def __init__(self):
        self.accounts, self.messages = [], {}
        self.members = set()  # of GROUP
        self.alias = None  # the account that ALIAS reaches
        self.backups = {}  # by server
        self.numbers = itertools.count(1)

    @property
    def live(self):
        return [a for a in self.accounts if not a.is_deleted]

    def holder(self, name):
        if name == ALIAS:
            return self.alias if self.alias in self.live else None
        return next((a for a in self.live if a.name == name), None)

    def free_names(self):
        return [name for name in NAMES if not self.holder(name)]

    def take_name(self, account, name):
        for other in self.accounts:
            other.can_return &= other.name != name
        account.name = name

    def add(self, name, server):
        account = Account(next(self.numbers), name, server)
        self.take_name(account, name)
        self.accounts.append(account)
        return account

    def delete(self, account, is_purged):
        account.is_deleted, account.can_return = True, not is_purged
        account.former_lives.append(account.life)
        account.life, account.stay = object(), object()

    def undelete(self, account):
        """It gets back the rights that it had when it was deleted."""
        account.is_deleted = account.can_return = False
        self.doubt_choices(account)
        for owner in self.live:
            if account.former_lives[-1] in owner.settings.readers:
                owner.settings.readers = owner.settings.readers - {account.former_lives[-1]} | {account.life}

    def may_regain_right(self, reader, owner):
        """A right that was removed with a deleted reader is invisible, so the model cannot reset it after a restore."""
        return bool(reader.former_lives) and reader in owner.ever_readers

    def may_read(self, reader, owner):
        return reader.life in owner.settings.readers or (GROUP in owner.settings.readers and reader in self.members)

    def must_list(self, reader, owner, can_read):
        """Whether READER is subscribed to the Team of OWNER. None: either is right."""
        if reader is owner:
            return reader.choices.get(owner, False)
        if can_read:
            return reader.choices.get(owner, True)
        if owner.team != "Team":  # a former reader does not learn the new name
            return False
        # A subscription that the user has made outlasts the folder, and may apply to the next holder of the name.
        return None if any(choice is not False for other, choice in reader.choices.items() if other is not reader) else False

    def doubt_choices(self, account):
        """The subscriptions of ACCOUNT, and those to its Team, may be older ones."""
        for reader in self.accounts:
            for owner in reader.ever_chose:
                if account in (reader, owner):
                    reader.choices[owner] = None

    def restore_team(self, owner):
        """Every choice ends with the deletion of the folder. A reader's own subscription to its name stays."""
        for reader in self.accounts:
            if reader.choices.get(owner) is False:
                del reader.choices[owner]
        owner.choices[owner] = True
        owner.ever_chose.add(owner)

    def could_ever_read(self, reader, subject):
        return any(owner is reader or reader in owner.ever_readers or (GROUP in owner.ever_readers and reader.was_member)
                   for owner in self.messages[subject].owners)

    def due(self):
        """The subjects that a live account must have. Clients may add messages meanwhile."""
        return {subject for subject, m in list(self.messages.items()) if m.is_due and not any(a.is_deleted for a in m.owners)}

    def back_up(self, server, path):
        here = [a for a in self.live if a.server == server]
        subjects = {subject for subject in self.due() if self.messages[subject].owners <= set(here)}
        self.backups[server] = Backup(path, here, {a.stay: dataclasses.replace(a.settings) for a in here}, subjects)

    def restore(self, server):
        """Returns the live accounts of SERVER whose settings are unknown afterwards: the backup does not have them in their present
        stay, or has rights for a user who was deleted and revived since."""
        backup, unknown = self.backups[server], []
        revived = {life for a in self.live for life in a.former_lives}
        for account in (a for a in self.accounts if a.server == server):
            is_kept = account.stay in backup.stays
            account.can_return = False
            self.doubt_choices(account)
            account.settings = dataclasses.replace(backup.stays[account.stay]) if is_kept else Settings()
            if not account.is_deleted and (not is_kept or account.settings.readers & revived):
                unknown.append(account)
            for subject, m in self.messages.items():
                if account in m.owners:
                    m.is_due = is_kept and subject in backup.subjects
        return unknown
