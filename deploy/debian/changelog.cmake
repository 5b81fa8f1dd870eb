# Runs after the files are staged. Debian requires a changelog and a copyright file in each package.
string(TIMESTAMP date "%a, %d %b %Y %H:%M:%S +0000" UTC)
set(version ${CPACK_PACKAGE_VERSION})
if(CPACK_DEBIAN_PACKAGE_RELEASE)
  string(APPEND version -${CPACK_DEBIAN_PACKAGE_RELEASE})
endif()
set(changelog ${CPACK_TEMPORARY_DIRECTORY}/server/usr/share/doc/kvhost/changelog.Debian)
file(WRITE ${changelog} "kvhost (${version}) unstable; urgency=medium

  * /usr/share/doc/kvhost/CHANGELOG.md lists the changes of each release.

 -- ${CPACK_PACKAGE_CONTACT}  ${date}
")
execute_process(COMMAND gzip -9nf ${changelog} COMMAND_ERROR_IS_FATAL ANY)
file(COPY ${changelog}.gz ${CPACK_TEMPORARY_DIRECTORY}/server/usr/share/doc/kvhost/copyright
  DESTINATION ${CPACK_TEMPORARY_DIRECTORY}/sdk/usr/share/doc/kvhost-dev)
