# Data written by released versions.
include(../PythonTests.cmake)

lakestream_runs(lakestream)

foreach(part Release646c76b SharedRoots)
  add_test(NAME compatibility.${part}
    COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/compatibility_test.py $<TARGET_FILE:lakestream> ${part})
  set_tests_properties(compatibility.${part} PROPERTIES TIMEOUT 300 ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
endforeach()

lakestream_test(legacy
  SOURCES legacy_test.cc
  DEPS api log_deployment log_fsck log_inspect)
target_compile_definitions(legacy_test PRIVATE LAKESTREAM_COMMAND="$<TARGET_FILE:lakestream>")

add_executable(cursor_tool cursor_tool.cc)
lakestream_precompiled(cursor_tool std)
lakestream_link(cursor_tool PRIVATE api)
add_executable(oxia_listing oxia_listing.cc)
lakestream_precompiled(oxia_listing std)
lakestream_link(oxia_listing PRIVATE format meta_oxia)

set(programs LAKESTREAM=$<TARGET_FILE:lakestream> CURSOR_TOOL=$<TARGET_FILE:cursor_tool>
  OXIA_LISTING=$<TARGET_FILE:oxia_listing>)
foreach(part Release4a495f1 Release4a495f1OnOxia)
  add_test(NAME compatibility.${part}
    COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/gateway_release_test.py ${part})
  set_tests_properties(compatibility.${part} PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77 ENVIRONMENT "${programs}")
endforeach()
foreach(part Release3d721661 Release3d721661OnPostgres)
  add_test(NAME compatibility.${part}
    COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/feature_release_test.py ${part})
  set_tests_properties(compatibility.${part} PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 ENVIRONMENT "${programs}")
endforeach()
foreach(part ReleaseF9424c6a ReleaseF9424c6aInBucket ReleaseF9424c6aOnPostgres)
  add_test(NAME compatibility.${part}
    COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/staging_release_test.py ${part})
  set_tests_properties(compatibility.${part} PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 ENVIRONMENT "${programs}")
endforeach()
foreach(part Release6a0309e2 Release6a0309e2OnLmdb Release6a0309e2OnPostgres)
  add_test(NAME compatibility.${part}
    COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/queue_release_test.py ${part})
  set_tests_properties(compatibility.${part} PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 ENVIRONMENT "${programs}")
endforeach()
foreach(part Release1132d292 Release1132d292OnPostgres Release050 Release050OnPostgres)
  add_test(NAME compatibility.${part}
    COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/mirror_release_test.py ${part})
  set_tests_properties(compatibility.${part} PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 ENVIRONMENT "${programs}")
endforeach()
foreach(part ReleaseDde72eb8 Release060 Release060AfterAFailover Release070 Release070InParts)
  add_test(NAME compatibility.${part}
    COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/cluster_release_test.py ${part})
  set_tests_properties(compatibility.${part} PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 ENVIRONMENT "${programs}")
endforeach()
foreach(part Upgrade UpgradeOnPostgres)
  add_test(NAME compatibility.${part}
    COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/upgrade_test.py ${part})
  set_tests_properties(compatibility.${part} PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 ENVIRONMENT "${programs}")
endforeach()
