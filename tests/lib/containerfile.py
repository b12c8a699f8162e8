"""Runs the steps of the Containerfile in folders, for machines without a container engine. Needs root."""
import json
import re
import shutil
from pathlib import Path

from debian_hosts import ENVIRONMENT, run
from roost import ROOT


def stages():
    """For each FROM, its (instruction, argument) pairs."""
    text = re.sub(r"^#.*\n|\\\n", "", Path(ROOT, "Containerfile").read_text(), flags=re.M)
    return [re.findall(r"^(\w+) (.*)", stage, re.M) for stage in re.split(r"^FROM .*", text, flags=re.M)[1:]]


class Image:
    def __init__(self, root):
        self.root, self.user, self.variables, self.commands = root, "0:0", dict(ENVIRONMENT), {}

    def within(self, *command, user=None):
        """The command line that runs COMMAND as process 1."""
        mounts = """mount --bind "$0" "$0"; mount -t proc proc "$0/proc"; mount --rbind /dev "$0/dev"
            user=$1; shift; exec chroot --userspec="$user" "$0" "$@"
        """
        return ["unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", mounts, self.root, user or self.user, *command]

    def sh(self, script, **more):
        return run(*self.within("sh", "-ec", script, user="0:0"), env=self.variables, timeout=3600, **more)

    def copy_sources(self, target):
        shutil.rmtree(target, ignore_errors=True)
        run("sh", "-ec", 'mkdir "$0"; git ls-files -co --exclude-standard -z | tar -c --null -T - | tar -x -C "$0"', target, cwd=ROOT)

    def build(self, steps, earlier=None):
        """Returns the output of the commands. EARLIER is the image that `COPY --from` reads."""
        output = ""
        for instruction, argument in steps:
            words = argument.split()
            if instruction == "RUN":
                output += self.sh(argument)
            elif instruction == "COPY" and words[0] == ".":
                self.copy_sources(self.root / words[1][1:])
            elif instruction == "COPY":
                [source] = earlier.root.glob(words[1][1:])
                shutil.copy(source, self.root / words[2][1:])
            elif instruction == "USER":
                self.user = argument
            elif instruction == "ENV":
                self.variables.update(word.split("=", 1) for word in words)
            elif instruction != "VOLUME":
                assert instruction in ("ENTRYPOINT", "CMD"), instruction
                self.commands[instruction] = json.loads(argument)
        return output
