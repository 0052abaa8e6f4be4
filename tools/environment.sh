# shellcheck shell=bash
# Source this file to use the compiler, the Python and the libraries that tools/setup.sh has chosen.
lakestream_cache=${XDG_CACHE_HOME:-${HOME:-}/.cache}/lakestream
if [[ ${LAKESTREAM_PACKAGES:-conda-forge} == conda-forge && -e $lakestream_cache/conda-forge/pins ]]; then
  lakestream_programs=$lakestream_cache/conda-forge/bin
  export CMAKE_PREFIX_PATH=$lakestream_cache/conda-forge
else
  lakestream_programs=$lakestream_cache/toolchain/bin
fi
[[ $PATH == "$lakestream_programs:"* ]] || export PATH=$lakestream_programs:$PATH
