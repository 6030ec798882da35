# bash completion for @NAME@, generated from its help. It does not need the helper functions of
# the bash-completion package.

_systole_@FUNCTION@() {
    local options='@OPTIONS@'
    local value_options=' @VALUE_OPTIONS@ '
    local file_options=' @FILE_OPTIONS@ '
    local directory_options=' @DIRECTORY_OPTIONS@ '
    local formats='@FORMATS@'
    local word=$2 option='' candidate
    local -a candidates=()
    COMPREPLY=()

    # Find the option whose value is being completed. Bash splits --name=value into three words.
    if [[ $3 == = ]]; then
        option=${COMP_WORDS[COMP_CWORD - 2]}
    elif [[ ${COMP_WORDS[COMP_CWORD]} == = || $value_options == *" $3 "* ]]; then
        option=$3
    fi

    # An empty reply makes bash complete file names, unless that default is switched off.
    if [[ -z $option ]]; then
        [[ $word == -* ]] || return 0
        IFS=' ' read -ra candidates <<<"$options"
    elif [[ $file_options == *" $option "* ]]; then
        return 0
    elif [[ $directory_options == *" $option "* ]]; then
        compopt -o dirnames
    elif [[ $option == --output-as ]]; then
        IFS=' ' read -ra candidates <<<"$formats"
    fi
    compopt +o default
    for candidate in "${candidates[@]}"; do
        [[ $candidate != "$word"* ]] || COMPREPLY+=("$candidate")
    done
}

complete -o default -F _systole_@FUNCTION@ @NAME@
